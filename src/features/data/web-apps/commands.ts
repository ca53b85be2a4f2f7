import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { humanDuration, isoTime } from "../../../cli/format.ts";
import { collectOption, namespaceOption, parseLifetimeOption } from "../../../cli/options.ts";
import type { Column } from "../../../cli/table.ts";
import type { TokenInfo } from "./tokens.ts";

export function tokenCommands(token: Command): void {
  token.synonyms({ add: "create", new: "create", revoke: "rm" });
  token
    .command("create")
    .summary("create a token for a web application")
    .description(
      "Prints the token once; only its hash is stored. It is a password for this node's copy of one namespace, and for nothing else.",
    )
    .argument("<name>", "what the token is for")
    .addOption(namespaceOption())
    .option("--prefix <prefix>", "only keys with this prefix")
    .option("--read-only", "allow only reading and watching")
    .option(
      "--origin <address>",
      "allowed origin (repeatable); without it, browsers are refused",
      collectOption,
    )
    .option(
      "--expires <time>",
      "time until it expires, such as 12h or 30d (never)",
      parseLifetimeOption,
    )
    .examples("coterie token create board --namespace board --origin http://localhost:5173")
    .run(create);
  token.command("ls").summary("list tokens").examples("coterie token ls").run(ls);
  token
    .command("rm")
    .summary("revoke a token and close its open streams")
    .argument("<name>", "name of the token")
    .examples("coterie token rm board")
    .run(rm);
}

type CreateOptions = {
  readonly namespace: string;
  readonly prefix?: string;
  readonly readOnly?: boolean;
  readonly origin?: readonly string[];
  readonly expires?: number;
};

async function create(
  call: CommandContext,
  name: string,
  { namespace, prefix, readOnly, origin, expires }: CreateOptions,
): Promise<void> {
  const { client, out } = call;
  const created = await client.request("POST /v1/tokens/{name}", {
    name,
    json: {
      namespace,
      ...(prefix === undefined ? {} : { prefix }),
      ...(readOnly === undefined ? {} : { readOnly }),
      ...(origin === undefined ? {} : { origins: origin }),
      ...(expires === undefined ? {} : { expiresMs: expires }),
    },
  });
  if (out.json) return out.printJson(created);
  await out.printLine(created.token);
  if (created.url !== null) return out.note(`Use it at ${created.url}`);
  out.note(
    `No port is open for it yet: run ${call.commandLine("config set web.listen 127.0.0.1:8781")} and restart the daemon.`,
  );
}

const columns: readonly Column<TokenInfo>[] = [
  { title: "NAME", plain: ({ name }) => name },
  { title: "NAMESPACE", plain: ({ namespace }) => namespace },
  { title: "KEYS", plain: ({ prefix }) => `${prefix}*` },
  { title: "ACCESS", plain: ({ readOnly }) => (readOnly ? "read" : "read, write") },
  { title: "ORIGINS", plain: ({ origins }) => origins.join(" ") || "-" },
  {
    title: "EXPIRES",
    plain: ({ expiresAt }) => (expiresAt === null ? "never" : isoTime(expiresAt)),
    human: ({ expiresAt }) => {
      if (expiresAt === null) return "never";
      const leftMs = expiresAt - Date.now();
      return leftMs > 0 ? `in ${humanDuration(leftMs)}` : "expired";
    },
  },
];

async function ls({ client, out }: CommandContext): Promise<void> {
  const answer = await client.request("GET /v1/tokens");
  if (out.json) return out.printJson(answer);
  return out.printTable(columns, answer.tokens);
}

async function rm({ client, out }: CommandContext, name: string): Promise<void> {
  const answer = await client.request("DELETE /v1/tokens/{name}", { name });
  if (out.json) return out.printJson(answer);
  out.noteOnTerminal(`removed token ${name}`);
}
