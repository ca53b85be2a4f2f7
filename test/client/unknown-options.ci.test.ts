/** Every function of the library and every route refuses an unknown option, and changes nothing. Both are enumerated from the code. */
import { globSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import * as Y from "yjs";
import manifest from "../../package.json" with { type: "json" };
import type { UntypedClient } from "../../src/api/client/request.ts";
import type { RouteName } from "../../src/api/route.ts";
import * as browser from "../../src/browser.ts";
import * as library from "../../src/index.ts";
import { DocProvider, TextBinding } from "../../src/yjs.ts";
import { Testnet } from "../../testnet/index.ts";
import { ask } from "../support/api-server.ts";
import { freePort } from "../support/free-port.ts";
import { temporaryFolder } from "../support/temporary-folder.ts";

const odd = { pretend: true };
const [ns, key] = ["app", "k"];
const root = pathToFileURL(join(import.meta.dirname, "../../"));

/** Its schemas do not ask for strictness. */
const plugin = `
import { defineRoute, jsonReply, registerEntry, Type } from "${root.href}src/plugin.ts";
const Note = Type.Object({ text: Type.String(), parts: Type.Array(Type.Object({ at: Type.Integer() })) });
export const feature = { name: "notes", start: ({ node }) => ({ routes: [
  defineRoute("DELETE /v1/notes", {
    summary: "Delete", query: Type.Object({}), body: { as: "json", schema: Note }, response: { as: "json", schema: Type.Object({}) },
    handle: () => node.write("${ns}", [registerEntry("${key}", undefined)]).then(() => jsonReply({})),
  }),
] }) };`;

async function startNode() {
  const folder = temporaryFolder();
  const dataDir = join(folder, "node");
  writeFileSync(join(folder, "plugin.mjs"), plugin);
  const settings = {
    "network.listen": "/ip4/127.0.0.1/tcp/0",
    "network.mdns": false,
    "network.portMapping": false,
    "web.listen": `127.0.0.1:${await freePort()}`,
    plugins: join(folder, "plugin.mjs"),
  };
  const node = await library.openNode({ dataDir, settings, enableFaults: true });
  onTestFinished(() => node.stop());
  await node.put(ns, key, "old");
  await node.updateRecord(ns, key, { field: "old" });
  await node.addToCounter(ns, key);
  await node.addToSet(ns, key, key);
  await node.appendToLog(ns, key, "old");
  const input = { name: "page", json: { namespace: ns } };
  const { url, token } = await node.client.request("POST /v1/tokens/{name}", input);
  return { node, dataDir, folder, page: { url: url!, token } };
}

type Started = Awaited<ReturnType<typeof startNode>>;

/** The digests of all namespaces, and every file except the stores, which hold those. */
async function stateOf({ node, folder }: Started): Promise<unknown> {
  const { state } = await node.client.request("GET /v1/status");
  const files = globSync("**", { cwd: folder })
    .filter((path) => !/\.(?:db|sqlite)(?:-\w+)?$/.test(path))
    .map((path) => [
      path,
      statSync(join(folder, path)).isFile() && readFileSync(join(folder, path), "base64"),
    ]);
  return { namespaces: state.namespaces, files: Object.fromEntries(files) };
}

type Call = readonly [name: string, run: () => unknown];
/** The arguments that precede the options. A function returns all arguments, where the options must have other values too. */
type Samples = Readonly<Record<string, readonly unknown[] | (() => readonly unknown[])>>;

/** These take no options: an error must never fail to be built, the rest is data or is TypeBox's. */
const exempt = ["constructor", "CoterieError", "StoredJson", "Testnet", "Type"];

/** Returns a call for each function that an object has or inherits. A new one gets a sample of its own if `otherwise` is undefined. */
function callsOn(
  label: string,
  target: object,
  samples: Samples,
  otherwise?: readonly unknown[],
): Call[] {
  const prototype = Object.getPrototypeOf(target) as object | null;
  const owners =
    prototype === null || prototype === Object.prototype ? [target] : [target, prototype];
  const functions = owners
    .flatMap((owner) => Object.entries(Object.getOwnPropertyDescriptors(owner)))
    .filter(([name, { value }]) => typeof value === "function" && !exempt.includes(name));
  expect(functions, label).not.toEqual([]);
  return functions.map(([name, { value }]) => {
    const sample = samples[name] ?? otherwise;
    if (sample === undefined) throw new Error(`${name} of ${label} needs sample arguments here`);
    const given = typeof sample === "function" ? sample() : [...sample, odd];
    const isClass = /^class\b/.test(String(value));
    const run = (): unknown =>
      isClass ? Reflect.construct(value, given) : Reflect.apply(value, target, given);
    return [`${name} of ${label}`, run];
  });
}

const sharing = (names: string, given: readonly unknown[]): Samples =>
  Object.fromEntries(names.split(" ").map((name) => [name, given]));

const nodeSamples: Samples = {
  ...sharing("sync stop status invite members followMembers", []),
  ...sharing("drain untilInSync", [0]),
  ...sharing(
    "list listRecords listCounters listSets listLogs follow subscribe namespace getAgreed",
    [ns],
  ),
  ...sharing("get delete getRecord deleteRecord getCounter deleteCounter", [ns, key]),
  ...sharing("listElements readLog deleteLog followLog publish", [ns, key]),
  ...sharing("put addToSet appendToLog", [ns, key, "new"]),
  ...sharing("removeFromSet isInSet", [ns, key, key]),
  write: [ns, { delete: [key] }],
  updateRecord: [ns, key, { field: "new" }],
  addToCounter: [ns, key, 1],
  ask: [key, 1],
  answer: [key, () => undefined],
  createCouncil: [key, ["a"]],
  compareAndSwap: [key, "old", "new"],
  withLease: [key, () => undefined],
};

const testnetSamples: Samples = {
  ...sharing("converge heal chaos stop", []),
  ...sharing("peers dataDir client log kill start pause resume sleep wake roam", [0]),
  ...sharing("partition partitionSilently link", [0, 1]),
  clock: [0, "+1s"],
  exec: [0, "true"],
  coterie: [0, "id"],
  check: ["set"],
};

async function libraryCalls({ node, dataDir, folder, page }: Started): Promise<Call[]> {
  const doc = new Y.Doc();
  const place = { node, namespace: ns, key: "document" };
  const other = join(folder, "other");
  const exportSamples: Samples = {
    testnet: [],
    ...sharing("connect createClient controlSocketPath jsonReply", [dataDir]),
    NodeClient: [node.client],
    clientFor: [node.client, []],
    resolveDataDir: [dataDir, {}],
    openNode: () => [{ dataDir: other, ...odd }],
    TextBinding: () => [{ ...place, text: doc.getText(), ...odd }],
    DocProvider: () => [{ ...place, doc, ...odd }],
    createInitialContent: [doc, (draft: Y.Doc) => draft.getText().insert(0, "new")],
    defineRoute: ["GET /v1/notes"],
    getRegister: [undefined, ns, key],
    listRegisters: [undefined, ns],
    registerEntry: [key, undefined],
  };
  const calls: Call[] = [];
  for (const [entry, { types }] of Object.entries(manifest.exports)) {
    const source = types.replace("./dist/types/", "").replace(".d.ts", ".ts");
    const own = entry === "./browser" && { connect: () => [{ ...page, ...odd }] };
    const module = (await import(new URL(source, root).href)) as object;
    calls.push(...callsOn(entry, { ...module }, { ...exportSamples, ...own }));
  }
  const provider = new DocProvider({ ...place, doc, connect: false });
  const binding = new TextBinding({ ...place, text: new Y.Doc().getText() });
  binding.destroy();
  onTestFinished(() => doc.destroy());
  const nodes = { node, connected: await library.connect(dataDir), page: browser.connect(page) };
  return [
    ...calls,
    ...Object.entries(nodes).flatMap(([label, each]) => callsOn(label, each, nodeSamples)),
    ...callsOn("DocProvider", provider, sharing("on off once", ["sync", () => undefined]), []),
    ...callsOn("TextBinding", binding, {}, []),
    ...callsOn("Testnet", new Testnet({} as never, "", {}), testnetSamples),
    ...Object.entries(nodes).flatMap(([label, { client }]) => clientCalls(label, client)),
  ];
}

/** The option follows the last argument that any of the deprecated methods has. */
function clientCalls(label: string, client: library.Client): Call[] {
  const byRoute = sharing("request requestBytes stream streamBytes", ["GET /v1/id", {}]);
  return callsOn(`the client of ${label}`, client, byRoute, Array.from({ length: 4 }));
}

type Schema = {
  readonly $ref?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly required?: readonly string[];
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly minimum?: number;
};
type Operation = {
  readonly parameters?: readonly { name: string; in: string; required: boolean; schema: Schema }[];
  readonly requestBody?: { content: Record<string, { schema?: Schema }> };
};
type Api = {
  readonly paths: Record<string, Record<string, Operation>>;
  readonly components: { readonly schemas: Record<string, Schema> };
};

const resolved = (api: Api, schema: Schema): Schema =>
  api.components.schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? schema;

/** Returns a value with what a schema requires, so that only the unknown option is wrong with a request. */
function sampleOf(api: Api, given: Schema): unknown {
  const {
    anyOf,
    type,
    properties = {},
    required = [],
    items,
    minimum = 1,
    ...rest
  } = resolved(api, given);
  if (anyOf !== undefined) return sampleOf(api, anyOf[0]!);
  if (type === "array") return items ? [sampleOf(api, items)] : [];
  if (type === "object")
    return Object.fromEntries(required.map((name) => [name, sampleOf(api, properties[name]!)]));
  return (
    rest.const ??
    rest.enum?.[0] ??
    { integer: minimum, number: minimum, boolean: true }[type!] ??
    key
  );
}

/** Returns a body for each object in a schema, with the unknown field in that object. */
function oddBodies(api: Api, given: Schema): unknown[] {
  const { properties, items, anyOf = [] } = resolved(api, given);
  if (items !== undefined) return oddBodies(api, items).map((body) => [body]);
  if (properties === undefined) return oddBodiesOf(api, anyOf);
  const inFields = Object.entries(properties).flatMap(([name, field]) =>
    oddBodies(api, field).map((body) => ({ [name]: body })),
  );
  return [odd, ...inFields].map((fields) => ({ ...(sampleOf(api, given) as object), ...fields }));
}

const oddBodiesOf = (api: Api, schemas: readonly Schema[]): unknown[] =>
  schemas.flatMap((schema) => oddBodies(api, schema));

async function routeCalls({ node, dataDir }: Started): Promise<Call[]> {
  const api = (await node.client.request("GET /v1/openapi.json")) as Api;
  const socketPath = library.controlSocketPath(dataDir);
  const clients = { embedded: node.client, socket: library.createClient(socketPath) };
  const routes = Object.entries(api.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({
      path,
      method: method.toUpperCase(),
      ...operation,
    })),
  );
  expect(routes.map(({ path }) => path)).toContain("/v1/notes");
  return routes.flatMap(({ path, method, requestBody, parameters: declared = [] }) => {
    const name = `${method} ${path}` as RouteName;
    const valueOf = (parameter: string): string => (parameter === "ns" ? ns : key);
    const parameters = Object.fromEntries(
      (path.match(/(?<=\{)\w+/g) ?? []).map((each) => [each, valueOf(each)]),
    );
    const schema = requestBody?.content["application/json"]?.schema;
    const bodies = requestBody === undefined ? [odd] : oddBodiesOf(api, schema ? [schema] : []);
    const needed = declared.filter((each) => each.in === "query" && each.required);
    const query = Object.fromEntries(needed.map((each) => [each.name, sampleOf(api, each.schema)]));
    const inputs = [odd, { query: odd }, ...bodies.map((json) => ({ query, json }))];
    const byClients = Object.entries(clients as Record<string, UntypedClient>).flatMap(
      ([label, client]) =>
        inputs.map((input): Call => [
          `${name} ${JSON.stringify(input)} of ${label}`,
          () => client.request(name, { ...parameters, ...input } as object),
        ]),
    );
    const target = `${path.replaceAll(/\{(\w+)\}/g, (_, each: string) => valueOf(each))}?pretend=true`;
    const byHttp = async (): Promise<never> => {
      throw JSON.parse((await ask(socketPath, method, target)).text).error;
    };
    return [...byClients, [`${name} by HTTP`, byHttp] as const];
  });
}

/** Returns what went wrong, unless the call is refused because of the option. */
async function problemOf([name, run]: Call): Promise<string[]> {
  try {
    const result = await run();
    if (Symbol.asyncIterator in Object(result))
      for await (const _ of result as AsyncIterable<unknown>) break;
    return [`${name}: accepted`];
  } catch (error) {
    const { code, message } = (error ?? {}) as { code?: string; message?: string };
    const namesIt =
      /"pretend"|takes no body|cannot take (?:a body|argument \d|options,|an object in)/;
    return code === "BAD_REQUEST" && namesIt.test(message ?? "")
      ? []
      : [`${name}: ${code} ${message}`];
  }
}

test("every function and every route refuses an unknown option, and changes nothing", async () => {
  const started = await startNode();
  const calls = [...(await libraryCalls(started)), ...(await routeCalls(started))];
  const before = await stateOf(started);
  const problems: string[] = [];
  for (const call of calls) problems.push(...(await problemOf(call)));
  expect(problems).toEqual([]);
  expect(await stateOf(started)).toEqual(before);

  await (started.node.client as UntypedClient).request("DELETE /v1/notes", {
    json: { text: "", parts: [] },
  });
  expect(await stateOf(started), "the comparison sees a write").not.toEqual(before);
});
