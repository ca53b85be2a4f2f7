/** Lists what a build offers to programs, one fact per line, by asking the build itself. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { coterieJson } from "../../harness/coterie-command.ts";
import { launchDaemon } from "../../harness/daemon-process.ts";

/** Releases differ in the shapes of what they print. */
type Json = any;

/** `folder` is an empty one for a node. */
export async function readSurface(build: string, folder: string): Promise<string[]> {
  const facts = [
    ...(await packageFacts(build)),
    ...(await commandFacts(build)),
    ...(await daemonFacts(build, folder)),
  ];
  // help does not list itself
  return [...new Set(facts)]
    .filter((fact) => !/^command (?:help|--help|-h)$/.test(fact))
    .toSorted();
}

async function packageFacts(build: string): Promise<string[]> {
  const { exports } = JSON.parse(readFileSync(join(build, "package.json"), "utf8"));
  const facts: string[] = [];
  for (const [entry, files] of Object.entries<Json>(exports)) {
    const module = await import(pathToFileURL(join(build, files.default)).href);
    const { errorCodes = {}, exitCodes = {}, createClient = () => ({}) } = module;
    facts.push(
      ...Object.keys(module).map((name) => `export ${entry} ${name} ${typeof module[name]}`),
      ...Object.keys(createClient("")).map((name) => `client ${name}`),
      ...Object.entries<Json>(errorCodes).map(
        ([code, { http, exit }]) => `error ${code} ${http} ${exit}`,
      ),
      ...Object.entries<number>(exitCodes).map(([name, code]) => `exit ${name} ${code}`),
    );
  }
  return facts;
}

async function commandFacts(build: string): Promise<string[]> {
  return factsOfCommand(await coterieJson<Json>(["help"], { build }));
}

function factsOfCommand({ command = "", options, commands = [], ...rest }: Json): string[] {
  const words = options.flatMap(({ flags: text, choices = [] }: Json) =>
    text
      .match(/(?<=^| )-[\w-]+/g)
      .flatMap((flag: string) => [flag, ...choices.map((choice: string) => `${flag} ${choice}`)]),
  );
  const choices = (rest.arguments ?? []).flatMap((argument: Json) => argument.choices ?? []);
  const own = ["", ...words, ...choices].map((word) =>
    ["command", command, word].filter(Boolean).join(" "),
  );
  return [...own, ...commands.flatMap(factsOfCommand)];
}

async function daemonFacts(build: string, folder: string): Promise<string[]> {
  const dataDir = join(folder, "node");
  const daemon = await launchDaemon({ build, dataDir });
  try {
    const { items } = await daemon.client.request("GET /v1/config");
    const facts = [
      ...items.map(({ key }) => `setting ${key}`),
      ...apiFacts(await daemon.client.request("GET /v1/openapi.json")),
    ];
    const file = join(folder, "backup");
    // what they print is no reply of the API, or more than that
    for (const words of [
      ["version"],
      ["id"],
      ["status"],
      ["backup", file],
      ["restore", file, "--data-dir", join(folder, "restored")],
    ]) {
      const printed = await coterieJson<Json>(words, { build, dataDir });
      facts.push(...printedFacts(`printed ${words[0]} `, { ...printed, counters: undefined }));
    }
    return facts;
  } finally {
    await daemon.kill();
  }
}

function printedFacts(path: string, value: Json): string[] {
  if (value === undefined) return [];
  if (typeof value !== "object" || value === null) return [path];
  if (Array.isArray(value)) return value.flatMap((item) => printedFacts(`${path}[]`, item));
  return Object.keys(value).flatMap((name) => printedFacts(`${path}.${name}`, value[name]));
}

function apiFacts({ paths, components: { schemas } }: Json): string[] {
  const walk = (path: string, schema: Json = {}): string[] => {
    const { $ref, anyOf, allOf, type, items, properties = {} } = schema;
    if ($ref !== undefined) return walk(path, schemas[$ref.split("/").at(-1)]);
    if (anyOf ?? allOf) return (anyOf ?? allOf).flatMap((one: Json) => walk(path, one));
    const values = "const" in schema ? [schema.const] : (schema.enum ?? []);
    return [
      ...(values.length > 0
        ? values.map((value: string) => `${path} = ${value}`)
        : [`${path}: ${type ?? "any"}`]),
      ...(items && !Array.isArray(items) ? walk(`${path}[]`, items) : []),
      ...Object.keys(properties).flatMap((name) => walk(`${path}.${name}`, properties[name])),
    ];
  };
  const bodyFacts = (path: string, body: Json): string[] =>
    Object.entries<Json>(body?.content ?? {}).flatMap(([type, content]) => [
      `${path} as ${type}`,
      ...walk(path, content["x-item-schema"] ?? content.schema),
    ]);
  const routes = Object.keys(paths).flatMap((path) =>
    Object.entries<Json>(paths[path]).flatMap(
      ([method, { parameters = [], requestBody, responses }]) => {
        const route = `route ${method.toUpperCase()} ${path.replaceAll(/\{\w+\}/g, "{}")}`;
        return [
          ...parameters.flatMap(({ in: place, name, schema }: Json) =>
            place === "query" ? walk(`${route} query.${name}`, schema) : [],
          ),
          ...bodyFacts(`${route} body`, requestBody),
          ...bodyFacts(`${route} reply`, responses["200"]),
        ];
      },
    ),
  );
  return [...Object.keys(schemas).map((name) => `schema ${name}`), ...routes];
}
