import { join } from "node:path";
import type { ConfigItemView, ConfigView } from "../../features/status/admin/schema.ts";
import type { Command } from "../../cli/command.ts";
import { readForNote } from "../../cli/confirmations.ts";
import type { CommandContext } from "../../cli/context.ts";
import { escapeText, valueText } from "../../cli/format.ts";
import type { Column } from "../../cli/table.ts";
import { CoterieError } from "../../core/errors.ts";
import { hidePassword } from "../../core/proxy-url.ts";
import { suggest } from "../../core/suggest.ts";

export function configCommands(config: Command): void {
  config.synonyms({
    del: "unset",
    delete: "unset",
    file: "path",
    put: "set",
    remove: "unset",
    rm: "unset",
    where: "path",
  });
  config
    .command("show")
    .summary("show all settings")
    .description(
      "Shows the settings of the running daemon, or those that a daemon started now would have. Command-line options override COTERIE_ variables, these override the file, and the file overrides the defaults.",
    )
    .option("--origin", "show where each setting comes from")
    .examples("coterie config show --origin")
    .run(show);
  config
    .command("get")
    .summary("print one setting")
    .argument("<key>", "a key listed by coterie config show")
    .examples("coterie config get node.name")
    .run(get);
  config
    .command("set")
    .summary("write one setting to the configuration file")
    .description(
      "KEY=VALUE is the same as KEY VALUE. Labels are settings too: members can find a node with `labels.os=linux` by `coterie members --label os=linux`. A running daemon reads the file again on `coterie config reload`.",
    )
    .argument("<key>", "a key listed by coterie config show")
    .argument("[value]", "the new value; a list is separated by commas, or a JSON array")
    .examples("coterie config set node.name falcon", "coterie config set labels.os=linux")
    .run(set);
  config
    .command("unset")
    .summary("remove one setting from the configuration file")
    .description("The setting reverts to its default.")
    .argument("<key>", "a key listed by coterie config show")
    .examples("coterie config unset labels.os")
    .run(unset);
  config
    .command("path")
    .summary("print the path of the configuration file")
    .examples("coterie config path")
    .run(path);
  config
    .command("reload")
    .summary("reload the daemon's configuration")
    .description("Shows what changed, and what takes effect only after a restart.")
    .examples("coterie config reload")
    .run(reload);
}

/** Of the running daemon, or of one that would start now. */
async function readConfigView(call: CommandContext): Promise<ConfigView> {
  try {
    return await call.client.request("GET /v1/config");
  } catch (error) {
    if (!(error instanceof CoterieError) || error.code !== "NOT_RUNNING") throw error;
    const { configShow } = await import("../setup.ts");
    return configShow(call.dataDir);
  }
}

const configColumns: readonly Column<ConfigItemView>[] = [
  { title: "KEY", plain: (item) => item.key },
  { title: "VALUE", plain: valueText },
];
const originColumn: Column<ConfigItemView> = { title: "ORIGIN", plain: (item) => item.origin };

async function show(
  call: CommandContext,
  { origin }: { readonly origin?: boolean },
): Promise<void> {
  const settings = await readConfigView(call);
  if (call.out.json) return call.out.printJson(settings);
  const columns = origin ? [...configColumns, originColumn] : configColumns;
  return call.out.printTable(columns, settings.items);
}

/** A setting, or one entry of a setting that is a table, such as `labels.os`. */
function findConfigItem(items: readonly ConfigItemView[], key: string): ConfigItemView | undefined {
  const item = items.find((candidate) => candidate.key === key);
  if (item !== undefined) return item;
  const dot = Math.max(0, key.indexOf("."));
  const table = items.find((candidate) => candidate.key === key.slice(0, dot));
  const entries = Object.entries(table?.value ?? {});
  const [, value] = entries.find(([name]) => name === key.slice(dot + 1)) ?? [];
  return table === undefined || value === undefined
    ? undefined
    : { key, value, origin: table.origin };
}

async function get(call: CommandContext, key: string): Promise<void> {
  const { items } = await readConfigView(call);
  const item = findConfigItem(items, key);
  if (item === undefined) {
    const meant = suggest(
      key,
      items.map((candidate) => candidate.key),
    );
    throw new CoterieError("BAD_CONFIG", `there is no setting "${hidePassword(key)}"`, {
      hint: meant === undefined ? "see: coterie config show" : `did you mean "${meant}"?`,
    });
  }
  if (call.out.json) await call.out.printJson(item);
  else await call.out.printLine(escapeText(valueText(item)));
}

async function set(call: CommandContext, given: string, text?: string): Promise<void> {
  const [key, value] = typeof text === "string" ? [given, text] : parseAssignment(given);
  if (key === "plugins") {
    const { checkPlugins } = await import("../start-checks.ts");
    await checkPlugins(call.dataDir, value);
  }
  const { configSet } = await import("../setup.ts");
  await reportWritten(call, key, await configSet(call.dataDir, key, value));
}

/** `KEY=VALUE`. */
function parseAssignment(text: string): readonly [key: string, value: string] {
  const at = text.indexOf("=");
  if (at < 1) throw new CoterieError("USAGE", "the value is missing");
  return [text.slice(0, at), text.slice(at + 1)];
}

async function unset(call: CommandContext, key: string): Promise<void> {
  const { configUnset } = await import("../setup.ts");
  const written = await configUnset(call.dataDir, key);
  if (written.wasSet || call.out.json) return reportWritten(call, key, written);
  call.out.noteOnTerminal(`${key} was not set in the configuration file`);
  const override = await findOverride(call, key);
  if (override !== undefined) call.out.note(`its value comes from ${override}`);
}

/** Names the variable or option that takes precedence over the file, if there is one. */
async function findOverride(call: CommandContext, key: string): Promise<string | undefined> {
  const view = await readForNote(call, () => readConfigView(call));
  const origin = findConfigItem(view?.items ?? [], key)?.origin;
  if (origin === "flag") return "an option of the running daemon";
  return origin?.startsWith("COTERIE_") ? `the variable ${origin}` : undefined;
}

async function reportWritten(
  call: CommandContext,
  key: string,
  { isLive }: { readonly isLive: boolean },
): Promise<void> {
  const how = isLive ? `after: ${call.commandLine("config reload")}` : "when it is restarted";
  if (call.out.json) return call.out.printJson({ key, file: configPath(call) });
  const override = await findOverride(call, key);
  if (override !== undefined) call.out.note(`saved, but ${override} overrides the file`);
  else call.out.noteOnTerminal(`saved; a running daemon uses it ${how}`);
}

function configPath(call: CommandContext): string {
  return join(call.dataDir, "config.toml");
}

async function path(call: CommandContext): Promise<void> {
  const file = configPath(call);
  await (call.out.json ? call.out.printJson({ path: file }) : call.out.printLine(file));
}

async function reload({ client, out }: CommandContext): Promise<void> {
  const result = await client.request("POST /v1/config/reload");
  if (out.json) return out.printJson(result);
  type Change = (typeof result.changed)[number];
  await out.printTable<Change>(
    [
      { title: "KEY", plain: (change) => change.key },
      { title: "FROM", plain: (change) => valueText({ value: change.from }) },
      { title: "TO", plain: (change) => valueText({ value: change.to }) },
    ],
    result.changed,
  );
  if (result.changed.length === 0) out.noteOnTerminal("nothing changed");
  if (result.needRestart.length > 0) {
    out.note(`takes effect after a restart: ${result.needRestart.join(", ")}`);
  }
}
