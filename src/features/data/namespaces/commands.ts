import { Option } from "commander";
import type { PrivateNamespaceSummary } from "../../../api/schema.ts";
import type { Command } from "../../../cli/command.ts";
import type { CommandContext } from "../../../cli/context.ts";
import { escapeText, humanBytes, humanDuration } from "../../../cli/format.ts";
import { quote } from "../../../cli/next-steps.ts";
import {
  collectList,
  countTo,
  parseBytesOption,
  parseLifetimeOption,
  splitList,
} from "../../../cli/options.ts";
import { CoterieError, exitCodes } from "../../../core/errors.ts";
import { parseByteSize } from "../../../core/units.ts";
import { scopeLimits } from "../../../private-namespaces/limits.ts";
import {
  freshDocsOption,
  type FreshDocsOptions,
  skipDocsOption,
  offerFreshCopies,
} from "../../safety/deleted-text/offer.ts";
import { openedByRules } from "../../safety/deleted-text/opened-namespaces.ts";
import { findLosses, revoke, warnOrAsk, yesHelp } from "../../safety/losses/farewell.ts";
import { withLosses } from "../../safety/losses/losses.ts";
import { drain } from "./drain-command.ts";
import { ls } from "./list-command.ts";
import { remove } from "./remove-command.ts";
import type { Placement, PolicyChange, PrivateNamespace, UndoRequest } from "./schema.ts";
import { undo } from "./undo-command.ts";
import { withDistinctNames } from "./distinct-names.ts";
import { onlyCopyNote } from "../../../cli/only-copy.ts";

const whoHelp = "names of members, tag:KEY, tag:KEY=VALUE or all";

export function namespaceCommands(namespace: Command): void {
  namespace.synonyms({
    add: "create",
    new: "create",
    grant: "allow",
    revoke: "deny",
    leave: "purge",
    drop: "rm",
    restore: "undo",
  });
  const about = (verb: string, summary: string): Command =>
    namespace.command(verb).summary(summary).argument("<name>", "such as @pay");
  about("create", "create a private namespace")
    .description(
      "This node starts as a writer. Writers can read. Each of the others has to join before it gets a copy.\n\nWith --copies it is sharded: that many writers keep it, and the others forward their requests. If an admin creates it, nobody has to join.",
    )
    .option("--write <who>", `who may write: ${whoHelp}; separated by commas`, collectList)
    .option("--read <who>", "who may only read", collectList)
    .option("--quota <size>", "storage quota (256MiB)", parseBytesOption)
    .option("--copies <n>", "keep it on this many members in all", countTo(scopeLimits.copiesMax))
    .addOption(replaceAfterOption())
    .examples(
      "coterie namespace create @pay --write ann,tag:hr --read bob",
      "coterie namespace create @metrics --write all --copies 3",
    )
    .run(create);
  about("join", "keep a copy of a private namespace on this node")
    .description(
      "Any member can create a namespace of any name, so check the creator and the readers that this prints.",
    )
    .option("--keep", "keep a copy of a sharded namespace even if this node is not chosen")
    .examples("coterie namespace join @pay")
    .run(join);
  namespace
    .command("ls")
    .summary("list the namespaces of the network")
    .description(
      "A terminal shows public and private namespaces. In a pipe or with --json, only the private ones are listed, unless --public is given. A public namespace exists as long as it has keys.",
    )
    .option("--public", "list only the public namespaces")
    .addOption(
      new Option(
        "--removed",
        "list the copies of removed namespaces here and on keepers",
      ).conflicts("public"),
    )
    .examples("coterie namespace ls", "coterie namespace ls --public")
    .run(ls);
  about("show", "show who has access, and who holds a copy")
    .examples("coterie namespace show @pay")
    .run(show);
  about("allow", "let members read or write")
    .description(
      "For the creator and the admins. A rule for a member overrides those for tags. If documents carry deleted text, which a new reader would receive, it names them and offers fresh copies (see doc refresh).",
    )
    .argument("<who...>", whoHelp)
    .option("--read", "read-only access")
    .option("--write", "read and write access")
    .addOption(freshDocsOption())
    .addOption(skipDocsOption())
    .option("-y, --yes", yesHelp)
    .examples("coterie namespace allow @pay carl --read")
    .run(allow);
  about("deny", "revoke access")
    .description(
      "For the creator and the admins. Members keep what they have already received. Exits with 5 if another rule still allows a member that has a denied tag.",
    )
    .argument("<who...>", whoHelp)
    .option("-y, --yes", yesHelp)
    .examples("coterie namespace deny @pay bob")
    .run(deny);
  about("quota", "set the storage quota")
    .argument("<size>", "such as 1GiB")
    .examples("coterie namespace quota @pay 1GiB")
    .run(setQuota);
  about("copies", "set how many members keep a sharded namespace")
    .argument("<n>", `1 to ${scopeLimits.copiesMax}`)
    .addOption(replaceAfterOption())
    .examples("coterie namespace copies @metrics 2 --replace-after 1d")
    .run(setCopies);
  namespace
    .command("drain")
    .summary("move this node's copies of sharded namespaces to other members")
    .description(
      "Waits until each copy is on other members' disks and deleted here. The node takes no copies until --undo, even after a restart, and still forwards requests. Exits with 5 if some copies have nowhere to go, or a hook or schedule needs them. It then names all data that is still only on this machine.",
    )
    .option("--undo", "accept copies again")
    .examples("coterie namespace drain")
    .run(drain);
  about("recover", "declare a member's copy complete, and make it a writer")
    .description(
      "For when no writer with a complete copy is left, as after restoring the only one from a backup. What that copy lacks is missing until another writer brings it.",
    )
    .argument("<member>", "a member that holds a copy")
    .examples("coterie namespace recover @pay ann")
    .run(recover);
  about("purge", "delete this node's copy")
    .description(
      "Refuses unless a writer confirms that it has the same data. Other copies stay. For a removed namespace, `@NAME.ID` also deletes the sealed copies: all of them on a manager, and its own on a keeper.",
    )
    .option(
      "--force",
      "delete it even if data would be lost, and the texts that doc edit has kept of it",
    )
    .option("-y, --yes", yesHelp)
    .examples("coterie namespace purge @pay")
    .run(purge);
  about("rm", "delete a private namespace on all members")
    .description(
      "For the creator and the admins. Says what goes, and asks. Each holder and keeper keeps its copy for `coterie namespace undo`: for 7 days (state.historyDays), or until it is restored or purged if it has writes that this node has not seen. The files of a folder stay. The name can be used again.",
    )
    .option("-y, --yes", "do not ask")
    .examples("coterie namespace rm @metrics")
    .run((call, name: string, { yes }: YesOption) => remove(call, withAt(name), yes));
  about("undo", "bring back a removed namespace or folder")
    .description(
      "If a keeper still has a sealed copy, a manager takes the removal back, and all members have the access that they had.\n\nOtherwise this restores this node's copy into the namespace of that name. If there is none, it creates one that only this node can read. Keys that the namespace has changed or deleted stay as they are, so it is safe to run again, and on each holder in turn. Exits with 5 if that leaves out writes that the manager had not seen.",
    )
    .option("--replace <key...>", "give these keys the copy's value even so")
    .option("--new-readers", "restore even if members can read who could not before")
    .examples("coterie namespace undo @pay", "coterie namespace undo @pay --replace salary/ann")
    .run((call, name: string, options: UndoRequest) => undo(call, withAt(name), options));
}

/** These commands are only about private namespaces, so the `@` may be left out. PowerShell takes it for its own. */
const withAt = (name: string): string => (name.startsWith("@") ? name : `@${name}`);

const replaceAfterOption = (): Option =>
  new Option(
    "--replace-after <time>",
    "how long a holder may be down before its copy moves (1h)",
  ).argParser(parseLifetimeOption);

type ShardingOptions = { readonly copies?: number; readonly replaceAfter?: number };

const shardingOf = ({ copies, replaceAfter }: ShardingOptions): PolicyChange => ({
  ...(copies !== undefined && { copies }),
  ...(replaceAfter !== undefined && { replaceAfterMs: Math.ceil(replaceAfter) }),
});

type CreateOptions = ShardingOptions & {
  readonly write?: string[];
  readonly read?: string[];
  readonly quota?: number;
};

async function create(
  call: CommandContext,
  name: string,
  { write = [], read = [], quota, ...sharding }: CreateOptions,
): Promise<void> {
  const json = {
    write,
    read,
    ...(quota !== undefined && { quotaBytes: quota }),
    ...shardingOf(sharding),
  };
  const created = await call.client.request("POST /v1/namespaces/{ns}", { ns: withAt(name), json });
  await print(call, created);
  const shown = quote(created.name);
  if (sharding.copies === 1)
    call.out.noteUnlessJson(
      `${onlyCopyNote}; for a second, run: ${call.commandLine(`namespace copies ${shown} 2`)}`,
    );
  call.out.noteUnlessJson(`Next: ${call.commandLine(`kv put -n ${shown} KEY VALUE`)}`);
  if (created.placement?.needsJoin === false) return;
  call.out.noteUnlessJson(`On the other machines: coterie namespace join ${shown}`);
}

async function join(
  call: CommandContext,
  name: string,
  { keep }: { readonly keep?: boolean },
): Promise<void> {
  const query = keep ? { keep } : {};
  const joined = await call.client.request("PUT /v1/namespaces/{ns}/copy", {
    ns: withAt(name),
    query,
  });
  await print(call, joined);
  if (joined.copy === "ready" || (joined.placement && !keep)) return;
  call.out.noteUnlessJson(
    `The copy is usable once it has synced from a writer. Watch it with: ${call.commandLine("status")}`,
  );
}

async function show(call: CommandContext, name: string): Promise<void> {
  return print(call, await call.client.request("GET /v1/namespaces/{ns}", { ns: withAt(name) }));
}

type YesOption = { readonly yes?: boolean };

async function allow(
  call: CommandContext,
  name: string,
  who: string[],
  {
    read = false,
    write = false,
    ...options
  }: FreshDocsOptions & { readonly read?: boolean; readonly write?: boolean },
): Promise<void> {
  if (!read && !write) throw new CoterieError("USAGE", "give --read or --write");
  const rules = who.flatMap(splitList);
  const ns = withAt(name);
  const offered = await offerFreshCopies(call, () => openedByRules(call, ns, rules), options);
  const changed = write
    ? await call.client.request("PATCH /v1/namespaces/{ns}", { ns, json: { write: rules } })
    : await restrict(call, name, { read: rules }, options.yes);
  await print(call, { ...changed, ...offered });
}

async function restrict(
  call: CommandContext,
  name: string,
  json: PolicyChange,
  yes: boolean | undefined,
): Promise<PrivateNamespace> {
  const { client } = call;
  const input = { ns: withAt(name), json };
  return revoke(call, {
    doing: "this change of access",
    question: "Change it anyway?",
    yes,
    preview: (timeoutMs) =>
      client.request("POST /v1/namespaces/{ns}/losses", { ...input, timeoutMs }),
    apply: () => client.request("PATCH /v1/namespaces/{ns}", input),
  });
}

/** The most generous rule counts, so denying a tag can leave its members their access. That must not pass for success. */
async function deny(
  call: CommandContext,
  name: string,
  who: string[],
  { yes }: YesOption,
): Promise<number> {
  const none = who.flatMap(splitList);
  const changed = await restrict(call, name, { none }, yes);
  await print(call, changed);
  const { writers, readers } = changed;
  const tags = none.flatMap((each) => /^tag:(.+)/s.exec(each)?.[1] ?? []);
  const tagged = await Promise.all(
    tags.map((tag) => call.client.request("GET /v1/members", { query: { tag: [tag] } })),
  );
  const names = new Set(tagged.flatMap(({ members }) => members.map((member) => member.name)));
  const left = [...writers, ...readers].filter((member) => names.has(member));
  if (left.length === 0) return exitCodes.ok;
  const command = `namespace deny ${[name, ...left].map((word) => quote(word)).join(" ")}`;
  call.out.noteUnlessJson(
    escapeText(`another rule still allows ${left.join(", ")}; run: ${call.commandLine(command)}`),
  );
  return exitCodes.partial;
}

async function setQuota(call: CommandContext, name: string, size: string): Promise<void> {
  const quotaBytes = parseByteSize(size);
  if (quotaBytes) return change(call, name, { quotaBytes });
  throw new CoterieError("USAGE", `${JSON.stringify(size)} is not a size such as 512MiB or 8GiB`);
}

async function setCopies(
  call: CommandContext,
  name: string,
  text: string,
  options: ShardingOptions,
): Promise<void> {
  const copies = /^\d+$/.test(text) ? Number(text) : 0;
  if (copies >= 1 && copies <= scopeLimits.copiesMax)
    return change(call, name, shardingOf({ ...options, copies }));
  throw new CoterieError(
    "USAGE",
    `the number of copies must be from 1 to ${scopeLimits.copiesMax}`,
    text === "0" ? { hint: `delete it with: coterie namespace rm ${quote(withAt(name))}` } : {},
  );
}

async function change(call: CommandContext, name: string, json: PolicyChange): Promise<void> {
  return print(
    call,
    await call.client.request("PATCH /v1/namespaces/{ns}", { ns: withAt(name), json }),
  );
}

async function recover(call: CommandContext, name: string, member: string): Promise<void> {
  const input = { ns: withAt(name), json: { member } };
  return print(call, await call.client.request("POST /v1/namespaces/{ns}/recover", input));
}

async function purge(
  call: CommandContext,
  name: string,
  { force = false, yes }: YesOption & { readonly force?: boolean },
): Promise<void> {
  const ns = withAt(name);
  const { client, out } = call;
  const input = { ns, query: { force } };
  const losses = await findLosses(call, client.request("GET /v1/namespaces/{ns}/losses", input));
  await warnOrAsk(call, {
    losses,
    yes,
    doing: `purging ${ns}`,
    question: "Delete this copy anyway?",
  });
  const { namespaces, removed = [] } = await client.request("GET /v1/namespaces");
  const answer = await client.request("DELETE /v1/namespaces/{ns}/copy", input);
  if (out.json) return out.printJson(withLosses(answer, losses));
  const isSealed = removed.some((each) => each.keeper !== undefined && each.name === ns);
  out.noteOnTerminal(isSealed ? `purged ${ns}` : purgedText(ns, namespaces));
}

function purgedText(ns: string, before: readonly PrivateNamespaceSummary[]): string {
  const found = before.find(
    ({ name, id }) => name === ns || (ns.includes(".") && `${name}.${id}`.startsWith(ns)),
  );
  if (found?.copy === null) return `this node had no copy of ${ns}; nothing was deleted`;
  const deleted = `deleted this node's copy of ${ns}`;
  return found?.copies && found.access === "write"
    ? `${deleted}; it is sharded, so this node may be given a new one`
    : deleted;
}

function holderText({ name, access, ready }: PrivateNamespace["holders"][number]): string {
  if (access === "none") return `${name} (no access)`;
  return ready ? name : `${name} (filling)`;
}

const namesIn = ({ members }: Placement, ...states: string[]): string =>
  members.flatMap(({ name, state }) => (states.includes(state) ? name : [])).join(", ");

function placementText(placement: Placement): string {
  const [ready, down] = [namesIn(placement, "ready"), namesIn(placement, "down")];
  const waiting = `; down: ${down} (replaced after ${humanDuration(placement.replaceAfterMs)})`;
  return `${placement.available} of ${placement.copies} online${ready && `: ${ready}`}${down && waiting}`;
}

function movesText(placement: Placement): string {
  const [from, to] = [namesIn(placement, "leaving"), namesIn(placement, "filling")];
  return [from && `from ${from}`, to && `to ${to}`].filter(Boolean).join(" ") || "nothing";
}

async function print({ out }: CommandContext, found: PrivateNamespace): Promise<void> {
  if (out.json) return out.printJson(found);
  const { name, id, creator, bytes, digest, setAside, placement } = found;
  const absent = placement ? "no copy" : "not joined";
  const list = (items: readonly string[]): string => items.join(", ") || "nobody";
  const deletions = found.deletionBytes
    ? `; deletions take ${humanBytes(found.deletionBytes)}`
    : "";
  const used = bytes === null ? "" : `${humanBytes(bytes)} of `;
  const { rules, holders } = withDistinctNames(found);
  const unplaced = placement ? holders.filter(({ access }) => access !== "write") : [];
  const rows = [
    ["writers", list(found.writers)],
    ["readers", list(found.readers)],
    ["managers", list(found.managers)],
    ["rules", list(rules.map((rule) => `${rule.name}: ${rule.access}`))],
    ["copies", placement ? placementText(placement) : list(holders.map(holderText))],
    ...(found.keepers ? [["keepers", list(found.keepers)]] : []),
    ...(unplaced.length > 0 ? [["also on", list(unplaced.map(holderText))]] : []),
    ...(placement ? [["moving", movesText(placement)]] : []),
    ["quota", `${used}${humanBytes(found.quotaBytes)}${deletions}`],
    ["here", digest === null ? absent : `${found.copy}, digest ${digest.slice(0, 16)}`],
    ...(setAside.length === 0 ? [] : [["set aside", list(setAside)]]),
  ] as const;
  await out.printWrapped(escapeText(`${name}, created by ${creator}, id ${id.slice(0, 8)}`));
  for (const [title, text] of rows)
    await out.printWrapped(`  ${title.padEnd(10)}${escapeText(text)}`);
}
