import { describeKeys } from "../../src/config/schema.ts";
import { code, table } from "./markdown.ts";

export function settingsPage(): string {
  const rows = describeKeys().map(({ key, variable, expected, default: value, help, live }) => {
    const standard = key === "node.name" ? "the host name" : code(JSON.stringify(value));
    return [`${code(key)}<br>${code(variable)}`, standard, `${help}. ${note(expected, live)}`];
  });
  return [
    "# Settings",
    "`coterie config set KEY VALUE` changes a setting in `config.toml` in the data directory, and `coterie config show --origin` " +
      "shows the effective values and where they come from. An environment variable overrides the file, and an option of `coterie up` " +
      "overrides both. Most settings take effect when the daemon starts; after changing one marked *live*, run `coterie config reload`.",
    table(["Setting and variable", "Default", "Meaning"], rows),
  ].join("\n\n");
}

function note(expected: string, live: boolean): string {
  const value = `${expected.charAt(0).toUpperCase()}${expected.slice(1)}.`;
  return live ? `${value} *Live.*` : value;
}
