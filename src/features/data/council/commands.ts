import { sortedByName } from "../../../cli/member-names.ts";
import type { Command } from "../../../cli/command.ts";
import { readForNote } from "../../../cli/confirmations.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanDuration, shortPeerId } from "../../../cli/format.ts";
import { parseCountOption } from "../../../cli/options.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { recover, type RecoverOptions } from "./recover-command.ts";
import { unknownError } from "./proposing/proposer.ts";
import type { CouncilView } from "./routes.ts";
import type { RegisterView } from "./user-registers.ts";

const defaultCouncil = "main";

export function councilCommands(council: Command): void {
  council.synonyms({ new: "create", replace: "voters" });
  council
    .command("create")
    .summary("create a council")
    .description(
      "A majority of the voters must be connected to decide anything: choose 3 or 5 members that are usually on. Admins and owners can do this.",
    )
    .argument("<name>", "main is used by default")
    .option("--voters <members>", "comma-separated names or peer ids")
    .option("--replace", "replace a council of which no voter is left; its registers are lost")
    .examples("coterie council create main --voters falcon,owl,heron")
    .run(create);
  council
    .command("voters")
    .summary("replace the voters")
    .description(
      "Needs a majority of both the old and the new voters, and all that are added. If it fails halfway, run it again.",
    )
    .argument("<name>", "the council")
    .argument("<members>", "all new voters, comma-separated")
    .examples("coterie council voters main falcon,owl,robin")
    .run(setVoters);
  council
    .command("recover")
    .summary("rebuild a council that has lost its majority")
    .description(
      "Copies the registers of the voters that still answer, also restored or moved ones, to new voters. Changes that only the lost voters had are gone. Values that are discarded are shown and saved. Versions and fencing tokens continue far above the old ones. Admins and owners can do this.",
    )
    .argument("<name>", "the council")
    .option("--voters <members>", "all new voters, comma-separated")
    .option("--prefer <council>", "of two councils, the one whose values win: a voter or its id")
    .option("--dry-run", "only say what would be kept")
    .option("-y, --yes", "do not ask, even if changes may be lost; a script needs this")
    .examples("coterie council recover main --voters falcon,robin,wren")
    .run(async (call, name: string, { voters, ...options }: RecoverOptions) => {
      const recovered = await recover(
        call,
        name,
        votersOption(`coterie council recover ${name}`, voters),
        options,
      );
      if (recovered !== null && !call.out.json) await printCouncils(call.out, [recovered]);
    });
  council
    .command("ls")
    .summary("list the councils, and whether their voters answer")
    .examples("coterie council ls")
    .run(list);
}

const membersOf = (text: string): string[] => text.split(",").map((word) => word.trim());

function votersOption(command: string, voters: string | undefined): string[] {
  if (voters !== undefined) return membersOf(voters);
  const hint = `for example: ${command} --voters falcon,owl,heron`;
  throw new CoterieError("USAGE", "--voters is missing", { hint });
}

async function create(
  { client, out }: CommandContext,
  council: string,
  { voters, replace = false }: { readonly voters?: string; readonly replace?: boolean },
): Promise<void> {
  const json = { voters: votersOption(`coterie council create ${council}`, voters), replace };
  await printCouncils(out, [
    await client.request("POST /v1/councils/{council}", { council, json }),
  ]);
}

async function setVoters(
  { client, out }: CommandContext,
  council: string,
  voters: string,
): Promise<void> {
  const json = { voters: membersOf(voters) };
  const changed = await client.request("PUT /v1/councils/{council}/voters", { council, json });
  await printCouncils(out, [changed]);
}

async function list({ client, out }: CommandContext): Promise<void> {
  const { councils } = await client.request("GET /v1/councils");
  await printCouncils(out, councils);
  if (councils.length === 0)
    out.noteOnTerminal("no council yet; see coterie council create --help");
}

async function printCouncils(out: CommandContext["out"], councils: readonly CouncilView[]) {
  if (out.json) return out.printJson({ councils });
  const rows = councils.flatMap(({ name, voters }) =>
    sortedByName(voters).map((voter) => ({ council: name, ...voter })),
  );
  return out.printTable(
    [
      { title: "COUNCIL", plain: ({ council }) => council },
      { title: "VOTER", plain: ({ name, peerId }) => name ?? peerId, widthMax: 24 },
      { title: "PEER", plain: ({ peerId }) => peerId, human: ({ peerId }) => shortPeerId(peerId) },
      {
        title: "STATUS",
        plain: ({ problem }) => problem ?? "ok",
        style: ({ problem }) => (problem === null ? "green" : "red"),
      },
    ],
    rows,
  );
}

type RegisterOptions = {
  readonly council?: string;
  readonly ifVersion?: number;
  readonly stale?: boolean;
};

export function casCommands(cas: Command): void {
  cas.synonyms({ read: "get", write: "put" });
  const add = (name: string, summary: string): Command =>
    cas
      .command(name)
      .summary(summary)
      .argument("<key>", "name of the register")
      .option("--council <name>", `the council (${defaultCouncil})`);
  const ifVersion = ["--if-version <n>", "only if this is its version; 0: if it is new"] as const;
  add("get", "read a register")
    .option("--stale", "allow a stale read from one voter, without a quorum")
    .description("The exit code is 1 if it has no value.")
    .examples("coterie cas get deployed", "coterie cas get deployed --stale --json")
    .run(get);
  add("put", "write a register")
    .argument("<value>", "text")
    .option(...ifVersion, parseCountOption)
    .examples("coterie cas put deployed v42", "coterie cas put deployed v42 --if-version 3")
    .run((call, key: string, value: string, options: RegisterOptions) =>
      put(call, key, value, options),
    );
  add("swap", "compare-and-swap a register")
    .argument("<old>", "the expected value")
    .argument("<new>", "the new value")
    .examples("coterie cas swap deployed v41 v42")
    .run((call, key: string, old: string, value: string, options: RegisterOptions) =>
      put(call, key, value, options, old),
    );
  add("del", "delete a register")
    .option(...ifVersion, parseCountOption)
    .examples("coterie cas del deployed")
    .run(del);
  cas
    .command("ls")
    .summary("list the registers")
    .argument("[prefix]", "only those whose names begin with it")
    .option("--council <name>", `the council (${defaultCouncil})`)
    .option("--stale", "allow a stale listing from one voter, without a quorum")
    .examples("coterie cas ls", "coterie cas ls schedule/ --stale --json")
    .run(listRegisters);
}

async function listRegisters(
  { client, out }: CommandContext,
  prefix = "",
  { council = defaultCouncil, stale = false }: RegisterOptions = {},
): Promise<void> {
  const registers: RegisterView[] = [];
  let after: string | null = null;
  do {
    const query = { prefix, stale, ...(after === null ? {} : { after }) };
    const page: { items: RegisterView[]; next: string | null } = await client.request(
      "GET /v1/councils/{council}/registers",
      { council, query },
    );
    for (const item of page.items) registers.push(item);
    after = page.next;
  } while (after !== null);
  if (out.json) return out.printJson({ registers });
  await out.printTable(
    [
      { title: "KEY", plain: ({ key }) => key },
      { title: "VERSION", plain: ({ version }) => String(version), right: true },
      { title: "VALUE", plain: ({ value }) => value ?? "" },
    ],
    registers,
  );
  if (registers.length === 0) out.noteOnTerminal("no register has a value");
}

async function get(
  { client, out }: CommandContext,
  key: string,
  { council = defaultCouncil, stale = false }: RegisterOptions,
): Promise<void> {
  const query = stale ? { stale } : {};
  const route = "GET /v1/councils/{council}/registers/{key}";
  const found = await client.request(route, { council, key, query });
  if (found.value === null) throw new CoterieError("NOT_FOUND", `${key} has no value`);
  if (out.json) return out.printJson(found);
  await out.printLine(escapeText(found.value));
  const age = stale ? `, written ${humanDuration(found.ageMs)} ago or earlier` : "";
  out.noteOnTerminal(`version ${found.version}${age}`);
}

async function del(call: CommandContext, key: string, options: RegisterOptions): Promise<void> {
  const { council = defaultCouncil } = options;
  const before = await readForNote(call, () =>
    call.client.request("GET /v1/councils/{council}/registers/{key}", { council, key }),
  );
  await put(call, key, null, options);
  if (before?.value === null) call.out.note(`${key} had no value in council ${council}`);
}

async function put(
  { client, out }: CommandContext,
  key: string,
  value: string | null,
  { council = defaultCouncil, ifVersion }: RegisterOptions,
  ifValue?: string,
): Promise<void> {
  const json = {
    value,
    ...(ifVersion === undefined ? {} : { ifVersion }),
    ...(ifValue === undefined ? {} : { ifValue }),
  };
  const route = "PUT /v1/councils/{council}/registers/{key}";
  const written: RegisterView = await client
    .request(route, { council, key, json })
    .catch((error: unknown) => {
      throw toCoterieError(error).code === "TIMEOUT" ? unknownError() : error;
    });
  if (out.json) return out.printJson(written);
  out.noteOnTerminal(`version ${written.version}`);
}
