/** Finds in the sources which properties a command's handler reads, also through the functions that it uses. */
import { readFileSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { parseAst } from "rolldown/parseAst";

type Syntax = { readonly type: string } & Readonly<Record<string, any>>;

/** What a piece of code mentions. */
type Uses = { properties: Set<string>; identifiers: Set<string>; loaded: Set<string> };

/** A top-level name is declared in its file, or imported. */
type Binding = Uses | { readonly from: string; readonly name: string };

/** Options do not reach the lower layers, whose reads of common names such as `name` would hide an unread flag. */
const commandCode = /[/\\](?:src[/\\](?:cli|features|daemon[/\\]commands)|testnet)[/\\].*\.ts$/;

/** `file` is where the handler was given to its command. A string counts too, since it may be used as a key. */
export function namesReadBy(handler: (...given: never) => unknown, file: string): Set<string> {
  const names = new Set<string>();
  const seen = new Set<Binding>();
  const visit = (binding: Binding | undefined, at: string): void => {
    if (binding === undefined || seen.has(binding)) return;
    seen.add(binding);
    if ("from" in binding) return visit(bindingsOf(binding.from).get(binding.name), binding.from);
    for (const name of binding.properties) names.add(name);
    for (const name of binding.identifiers) visit(bindingsOf(at).get(name), at);
    for (const path of [...binding.loaded].map((each) => resolve(dirname(at), each)))
      for (const name of binding.properties) visit(bindingsOf(path).get(name), path);
  };
  visit(bindingsOf(file).get(handler.name) ?? usesIn(parseAst(`(${String(handler)})`)), file);
  return names;
}

const files = new Map<string, Map<string, Binding>>();

function bindingsOf(file: string): ReadonlyMap<string, Binding> {
  const bindings = files.get(file) ?? new Map<string, Binding>();
  if (files.has(file) || !commandCode.test(file)) return bindings;
  files.set(file, bindings);
  for (const statement of parseAst(readFileSync(file, "utf8"), { lang: "ts" }).body as Syntax[]) {
    if (statement.type === "ImportDeclaration" && statement["importKind"] !== "type") {
      const from = resolve(dirname(file), statement["source"].value);
      for (const { local, imported, importKind } of statement["specifiers"])
        if (importKind !== "type") bindings.set(local.name, { from, name: imported?.name });
    }
    const declaration: Syntax = statement["declaration"] ?? statement;
    for (const each of declaration["declarations"] ?? [declaration])
      if (each.id?.name) bindings.set(each.id.name, usesIn(each));
  }
  return bindings;
}

function usesIn(root: object): Uses {
  const uses: Uses = { properties: new Set(), identifiers: new Set(), loaded: new Set() };
  const walk = (node: Syntax): void => {
    const { type, name, value, property, properties, source } = node;
    if (/^TS(?:Type|Interface)/.test(type)) return;
    if (type === "Identifier") uses.identifiers.add(name);
    if (type === "Literal" && typeof value === "string") uses.properties.add(value);
    if (type === "MemberExpression") uses.properties.add(property.name);
    if (type === "ImportExpression" && source.value) uses.loaded.add(source.value);
    if (type === "ObjectPattern") for (const { key } of properties) uses.properties.add(key?.name);
    for (const [part, child] of Object.entries(node)) {
      const isLabel = (part === "key" || part === "property") && !node["computed"];
      if (!isLabel && typeof child === "object" && child !== null) walk(child);
    }
  };
  walk(root as Syntax);
  return uses;
}
