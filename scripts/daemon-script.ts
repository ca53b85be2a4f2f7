/**
 * Joins the daemon's chunks, of which there are about a hundred, into one script. That spares a start the module loader, and only
 * scripts can be cached after they have run (src/host/process/code-cache.ts).
 *
 * Commands need few of these chunks, so the small ones also remain modules. Whichever copy runs first leaves its exports in a registry,
 * where the other finds them: no class or variable exists twice.
 *
 * Each chunk that the daemon can load later also becomes a script, for the archive of src/host/process/late-files.ts.
 */
import type { OutputChunk, Plugin } from "rolldown";

const registryFile = "chunks.js";
const importRegistry = `import $chunks from "./${registryFile}";`;
/** Larger chunks exist only in the script. */
const copiedCharsMax = 500_000;

type Parts = {
  readonly imports: readonly { line: string; from: string; names: string }[];
  readonly body: string;
  readonly exportLine: string;
  /** `{ exported: local }`, as an object literal or a pattern. */
  readonly exports: string;
  /** Its place in the registry. */
  readonly slot: string;
};

/**
 * `entry` matches the path of the daemon's main module. Chunks that `loadedBefore` needs stay out of the script. The scripts of late
 * chunks are added to `lateFiles`.
 */
export function daemonScript(
  entry: RegExp,
  loadedBefore: RegExp,
  lateFiles: Map<string, string | Buffer>,
): Plugin {
  return {
    name: "daemon-script",
    generateBundle(_options, bundle) {
      const chunks = Object.values(bundle).filter((file) => file.type === "chunk");
      const neededBy = (module: RegExp): OutputChunk[] =>
        inRunningOrder(
          chunks.find((each) => each.moduleIds.some((id) => module.test(id)))!,
          chunks,
        );
      const loaded = neededBy(loadedBefore);
      const joined = neededBy(entry).filter((chunk) => !loaded.includes(chunk));
      const late = loadedLater([...loaded, ...joined], chunks);
      for (const chunk of [...loaded, ...joined, ...late]) chunk.code = withKeptImports(chunk.code);
      for (const chunk of loaded.filter(({ code }) => code.includes("$chunks")))
        chunk.code = `${importRegistry}\n${chunk.code}`;
      const parts = joined.map(partsOf);
      const lateParts = late.map(partsOf);
      const main = joined.at(-1)!;
      const fileName = main.fileName.replace(/\.js$/, ".script.js");
      this.emitFile({ type: "asset", fileName, source: scriptOf(parts) });
      this.emitFile({ type: "asset", fileName: registryFile, source: "export default {};\n" });
      for (const [index, chunk] of joined.entries()) {
        const own = parts[index]!;
        if (chunk === main)
          chunk.code = moduleOf(own, linesToRun(fileName, [...parts, ...lateParts]));
        else if (own.body.length > copiedCharsMax)
          chunk.code = moduleOf(own, [`import "./${main.fileName}";`]);
        else chunk.code = moduleOf(own, linesOfCopy(own));
      }
      for (const [index, chunk] of late.entries()) {
        const own = lateParts[index]!;
        lateFiles.set(chunk.fileName, lateScriptOf(own));
        chunk.code = moduleOf(own, linesOfCopy(own));
      }
    },
  };
}

/** A chunk, after all that it imports. */
function inRunningOrder(last: OutputChunk, chunks: readonly OutputChunk[]): OutputChunk[] {
  const ordered = new Set<OutputChunk>();
  const visit = (chunk: OutputChunk | undefined, path: readonly OutputChunk[]): void => {
    if (chunk === undefined || ordered.has(chunk)) return;
    if (path.includes(chunk)) throw new Error(`${chunk.fileName} is in a cycle of imports`);
    for (const name of chunk.imports)
      visit(
        chunks.find(({ fileName }) => fileName === name),
        [...path, chunk],
      );
    ordered.add(chunk);
  };
  visit(last, []);
  return [...ordered];
}

/** The other chunks that these can load, directly or not. */
function loadedLater(first: readonly OutputChunk[], chunks: readonly OutputChunk[]): OutputChunk[] {
  const reached = new Set(first);
  for (const { imports, dynamicImports } of reached) {
    const names = [...imports, ...dynamicImports];
    for (const chunk of chunks) if (names.includes(chunk.fileName)) reached.add(chunk);
  }
  return [...reached].slice(first.length);
}

/** Only a daemon's registry has `load`. Other processes, and users' bundlers, follow the `import()`. */
function withKeptImports(code: string): string {
  return code.replaceAll(/\bimport\(("\.\/[^"]+")\)/g, "($$chunks.load?.($1) ?? $&)");
}

function slotOf(specifier: string): string {
  return `$chunks["${specifier}"]`;
}

/** A CommonJS package behind `import()` has a default export. */
function withNamedDefault(code: string): string {
  const named = code.replace(/^export default /m, () => "const $default = ");
  return named === code
    ? code
    : named.replace(/^export \{\};$/m, () => 'export { $default as "default" };');
}

function partsOf(chunk: OutputChunk): Parts {
  const { fileName } = chunk;
  const code = withNamedDefault(chunk.code);
  const importLines = /^import (?:\{(.*)\} from )?"(.*)";$/gm;
  const imports = Array.from(code.matchAll(importLines), ([line, names = "", from = ""]) => ({
    line,
    from,
    names,
  }));
  const [exportLine = "", list] = /^export \{(?: (.*) )?\};$/m.exec(code) ?? [];
  const pairs = (list?.split(", ") ?? []).map((item) => item.split(" as "));
  const body = code.replaceAll(importLines, "").replace(exportLine, "");
  // the registry holds values, not live bindings
  const variables = body
    .match(/(?<=^let )[\w$]+|(?<=^var )[\w$, ]+(?=;)/gm)
    ?.join(", ")
    .split(", ");
  const variable = pairs.find(([local]) => variables?.includes(local!))?.[0];
  if (variable !== undefined) throw new Error(`${fileName} exports the variable ${variable}`);
  const exports = `{ ${pairs.map((pair) => `${pair.at(-1)}: ${pair[0]}`).join(", ")} }`;
  return { imports, body, exportLine, exports, slot: slotOf(`./${fileName}`) };
}

/** The parentheses make V8 compile the function at once, so that Node's own cache has it. */
function linesOfCopy({ imports, slot, body, exports }: Parts): string[] {
  return [
    ...imports.map(({ line }) => line),
    `${slot} ??= (function () {${body}\nreturn ${exports};\n})();`,
  ];
}

function moduleOf({ slot, exports, exportLine }: Parts, lines: readonly string[]): string {
  return [importRegistry, ...lines, `const ${exports} = ${slot};`, exportLine].join("\n");
}

/** The body of a function that runs a chunk. `exportsOf` gives the expression for the exports of another one. */
function bodyOf(part: Parts, exportsOf: (specifier: string) => string): string {
  const imports = part.imports.map(
    ({ names, from }) => `const {${names.replaceAll(" as ", ": ")}} = ${exportsOf(from)};`,
  );
  const body = part.body.replaceAll("import.meta", "$meta").replaceAll(/\bimport\(/g, "$import(");
  return `${imports.join("\n")}${body}\nreturn ${part.exports};\n`;
}

function scriptOf(parts: readonly Parts[]): string {
  // not in parentheses: parsing all chunks at once takes 10 MB more
  const statements = parts.map(
    (part) => `${part.slot} ??= function () {${bodyOf(part, slotOf)}}();`,
  );
  return `(function ($chunks, $meta, $import) {"use strict";\n${statements.join("\n")}\n})\n`;
}

function lateScriptOf(part: Parts): string {
  const body = bodyOf(part, (specifier) => `$load("${specifier}")`);
  return `(function ($chunks, $meta, $import, $load) {"use strict";\n${part.slot} = (function () {${body}})();\n})\n`;
}

/** Registers what the scripts import from elsewhere, and runs the main one. */
function linesToRun(fileName: string, parts: readonly Parts[]): string[] {
  const imported = new Set(parts.flatMap(({ imports }) => imports.map(({ from }) => from)));
  const outside = [...imported].filter((from) => parts.every(({ slot }) => slot !== slotOf(from)));
  return [
    'import { runCached as $run } from "./code-cache.js";',
    'import { keepLateFiles as $keep } from "./late-files.js";',
    ...outside.map((from, at) => `import * as $${at} from "${from}"; ${slotOf(from)} = $${at};`),
    "const $scope = [$chunks, import.meta, (id) => import(id)];",
    "$keep(...$scope);",
    `$run(new URL("./${fileName}", import.meta.url))(...$scope);`,
  ];
}
