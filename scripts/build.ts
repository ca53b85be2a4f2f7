/**
 * Bundles the program with its packages into `dist/`. Each file costs a start about half a millisecond, and unbundled there are
 * over a thousand.
 */
import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, join } from "node:path";
import { build, type BuildOptions, type Plugin } from "rolldown";
import { pageFileTypes } from "../src/pages/page-files.ts";
import { daemonScript } from "./daemon-script.ts";
import { writeLateArchive } from "./late-archive.ts";
import { leanCommander, leanDht } from "./library-rewrites.ts";
import { licencesOf } from "./licences.ts";
import { componentOf, optionalComponentsOf, sbomFile, sbomOf } from "./sbom.ts";

/** Folders of the packages in all bundles. */
const bundled = new Set<string>();

/** Writes the licences of the packages in a bundle beside it, since pages are also served and copied alone. */
const licences: Plugin = {
  name: "licences",
  generateBundle(_options, bundle) {
    const modules = Object.values(bundle).flatMap((file) =>
      file.type === "chunk" ? file.moduleIds : [],
    );
    const folders = modules.flatMap(
      (path) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path.replaceAll("\\", "/")) ?? [],
    );
    for (const folder of folders) bundled.add(folder);
    const source = licencesOf([...new Set(folders)].toSorted());
    this.emitFile({ type: "asset", fileName: "licences.txt", source });
  },
};

const root = join(import.meta.dirname, "..");
const sharedFolder = join(root, "src/pages/shared");

/** Writes the files of a page that need no bundling. */
function pageFiles(folder: string): Plugin {
  return {
    name: "page-files",
    generateBundle() {
      for (const fileName of ["index.html", "icon.svg"]) {
        this.emitFile({
          type: "asset",
          fileName,
          source: readFileSync(join(sharedFolder, fileName)),
        });
      }
      const styles = [sharedFolder, folder].map((from) => readFileSync(join(from, "style.css")));
      this.emitFile({ type: "asset", fileName: "style.css", source: Buffer.concat(styles) });
    },
  };
}

/**
 * Importing one of Node's modules reads all its exports, whose getters load further modules: all of `fetch` for `node:http`. This
 * reads only those that are used.
 */
const leanBuiltins: Plugin = {
  name: "lean-builtins",
  renderChunk: (code) =>
    code.replaceAll(
      /^import (?:([\w$]+),? )?(?:(\{[^}]*\}) )?from ("[\w:/]+");$/gm,
      (line, whole, names, id) => {
        if (!isBuiltin(JSON.parse(id))) return line;
        const targets: (string | undefined)[] = [whole, names?.replaceAll(" as ", ": ")];
        return targets
          .flatMap((target) => (target ? `const ${target} = process.getBuiltinModule(${id});` : []))
          .join(" ");
      },
    ),
};

/** V8 keeps a source with any character beyond Latin-1 in two bytes per character, and decodes it more slowly. */
const asciiOnly: Plugin = {
  name: "ascii-only",
  renderChunk: (code) =>
    code.replaceAll(
      /[\u0080-\uffff]/g,
      (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
    ),
};

const forNode = {
  cwd: root,
  platform: "node",
  transform: { target: "node26" },
  optimization: { inlineConst: false }, // tests of upgrades change versions in the bundle
  plugins: [licences, leanBuiltins, asciiOnly],
  logLevel: "warn",
} satisfies BuildOptions;

// `npm test` keeps the type declarations, which take longer than all the bundles
const exclude = process.argv.includes("--keep-types") ? ["dist/types"] : [];
for (const path of globSync("dist/*", { cwd: root, exclude }))
  rmSync(join(root, path), { recursive: true });

const commandLine = /src[\\/]cli[\\/]main\.ts$/;
/** What a daemon may need after its start, by paths within `dist`. */
const lateFiles = new Map<string, string | Buffer>();
const keepForDaemon = (path: string): void =>
  void lateFiles.set(path, readFileSync(join(root, "dist", path)));

await build({
  ...forNode,
  plugins: [
    ...forNode.plugins,
    leanCommander,
    leanDht,
    daemonScript(/src[\\/]daemon[\\/]daemon\.ts$/, commandLine, lateFiles),
  ],
  input: {
    cli: "src/cli/main.ts",
    "code-cache": "src/host/process/code-cache.ts",
    features: "src/commands.ts",
    index: "src/index.ts",
    "late-files": "src/host/process/late-files.ts",
    plugin: "src/plugin.ts",
    testnet: "testnet/index.ts",
  },
  output: {
    dir: "dist",
    comments: false, // V8 keeps the source in memory
    // one file for what every command needs
    codeSplitting: { groups: [{ name: "base", test: commandLine }] },
  },
});

// threads and processes, each in one file beside the code that starts it
for (const input of [
  "src/features/data/documents/worker.ts",
  "src/features/files/transfer/hash-worker.ts",
  "src/features/files/folders/disk/disk-worker.ts",
  "src/host/store/checkpoint-worker.ts",
  "src/host/store/verifier-child.ts",
  "src/host/process/watchdog.ts",
  "src/net/public-dht/dht-child.ts",
  "testnet/run/scenario/check-worker.ts",
]) {
  await build({ ...forNode, input, output: { dir: "dist", comments: false } });
  if (input.startsWith("src/")) keepForDaemon(`${basename(input, ".ts")}.js`);
}

copyFileSync(
  join(root, "src/host/platform/processes/list-processes.js"),
  join(root, "dist/list-processes.js"),
);

for (const name of ["package.json", "package-lock.json"])
  copyFileSync(join(root, "packaging/hyperdht", name), join(root, `dist/hyperdht-${name}`));

// what web applications import
await build({
  cwd: root,
  platform: "browser",
  external: ["yjs"], // editors have it; two copies would not work together
  input: { browser: "src/browser.ts", yjs: "src/yjs.ts" },
  output: { dir: "dist/web", chunkFileNames: "shared.js", minify: true },
  plugins: [licences],
  logLevel: "warn",
});

// the pages of `coterie ui` and `coterie testnet ui`, for browsers
for (const [name, source] of [
  ["ui", "src/features/status/ui/page"],
  ["testnet-ui", "testnet/commands/ui/page"],
] as const) {
  const folder = join(root, source);
  await build({
    cwd: root,
    platform: "browser",
    tsconfig: join(folder, "tsconfig.json"),
    input: { page: join(folder, "main.tsx") },
    // cli/format.ts imports it, for a function that no page uses
    external: ["node:buffer"],
    treeshake: { moduleSideEffects: "no-external" },
    output: { dir: `dist/${name}`, minify: true },
    plugins: [licences, pageFiles(folder)],
    logLevel: "warn",
  });
}

for (const name of Object.keys(pageFileTypes)) keepForDaemon(`ui/${name}`);
writeLateArchive(join(root, "dist"), lateFiles);

const packages = [...bundled].toSorted();
writeFileSync(join(root, "dist/licences.txt"), licencesOf(packages));
const optional = optionalComponentsOf(join(root, "packaging/hyperdht/package-lock.json"));
const components = [...optional, ...packages.map(componentOf)];
writeFileSync(join(root, "dist", sbomFile), sbomOf(root, components));
