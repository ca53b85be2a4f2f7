import { existsSync, globSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { referencePages } from "../scripts/reference.ts";
import { createProgram } from "../src/cli/main.ts";
import { processIo } from "../src/cli/output.ts";
import { commands } from "../src/commands.ts";
import { NodeClient } from "../src/client/node-client.ts";
import { shellWords } from "../testnet/run/scenario/parse.ts";

const root = join(import.meta.dirname, "..");
const pages = [
  "bench/README.md",
  "test/README.md",
  "bench/scale/README.md",
  ...readdirSync(root).filter((name) => name.endsWith(".md")),
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join("docs", name)),
];

test.each(pages)("the files that %s names exist", (page) => {
  const text = readFileSync(join(root, page), "utf8");
  const links = [...text.matchAll(/\]\(([^)#:]+)(?:#[^)]*)?\)/g)].map(([, path = ""]) =>
    join(dirname(page), path),
  );
  const tests = [...text.matchAll(/`(test\/[\w./-]+\.ts)`/g)].map(([, path = ""]) => path);
  expect([...links, ...tests].filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test("the source files that pages and comments name exist", () => {
  const sources = globSync(
    ["*.ts", "{bench,examples,harness,scripts,sim,src,test,testnet}/**/*.{ts,tsx}"],
    {
      cwd: root,
    },
  )
    .map((path) => path.replaceAll("\\", "/"))
    .filter((path) => !path.startsWith("harness/releases/fixtures/"));
  // A path may begin at any folder.
  const known = new Set(
    sources.flatMap((path) => path.split("/").map((_, at, parts) => parts.slice(at).join("/"))),
  );
  const missing = [...pages, ...sources].flatMap((file) => {
    const text = readFileSync(join(root, file), "utf8");
    const prose = file.endsWith(".md") ? text : text.match(/^\s*(?:\/?\*|\/\/).*/gm)?.join("\n");
    const paths = prose?.match(/(?<=[\s`(])[a-z][\w/-]+(?:\.\w+)*\.tsx?\b/g) ?? [];
    return paths.filter((path) => !known.has(path)).map((path) => `${file}: ${path}`);
  });
  expect(missing).toEqual([]);
});

test.each(["README.md", "docs/internals/scale.md", "test/README.md", "bench/scale/README.md"])(
  "%s does not mix the figures of several versions",
  (page) => {
    const versions = readFileSync(join(root, page), "utf8").match(/(?<![\d.])0\.\d+\.\d+/g);
    expect([...new Set(versions)].slice(1)).toEqual([]);
  },
);

test("each section of figures in docs/performance.md names one release", () => {
  const sections = readFileSync(join(root, "docs/performance.md"), "utf8").split(/^## /m).slice(1);
  for (const section of sections.filter((each) => !each.startsWith("Limits to expect")))
    expect(new Set(section.match(/(?<![\d.])0\.\d+\.\d+/g)).size, section).toBe(1);
});

/** The anchors that GitHub gives to the headings of a page. */
function anchorsOf(page: string): string[] {
  const text = readFileSync(join(root, page), "utf8").replaceAll(/^```.*?^```/gms, "");
  return [...text.matchAll(/^#+ (.*)/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

test("the sections that the pages link to exist", () => {
  const broken = pages.flatMap((page) => {
    const text = readFileSync(join(root, page), "utf8");
    return [...text.matchAll(/\]\(([^)#:]+\.md)?#([^)]+)\)/g)].flatMap(([, path, anchor = ""]) => {
      const target = path === undefined ? page : join(dirname(page), path);
      return anchorsOf(target).includes(anchor) ? [] : [`${page}: ${target}#${anchor}`];
    });
  });
  expect(broken).toEqual([]);
});

/** Commands of `coterie` in blocks of shell commands, also behind `&&`, `ssh NODE` and the like. */
const commandLines = pages.flatMap((page) => {
  const text = readFileSync(join(root, page), "utf8");
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = ""]) => block);
  const lines = blocks.flatMap((block) => block.split("\n"));
  const found = lines.flatMap((line) => [
    ...line.matchAll(/(?<=^|\s)coterie (?!help\b)(?:'[^']*'|"[^"]*"|[^#|;&>'"])+/g),
  ]);
  return found.map(([command]) => [page, command.trim()] as const);
});

test("every command that the pages show exists, with its options", async () => {
  expect(commandLines.length).toBeGreaterThan(80);
  for (const [page, command] of commandLines) {
    const program = createProgram(commands, processIo());
    const words = shellWords(command).slice(1);
    const parsed = program.parseAsync(words, { from: "user" }).then(() => program.invocation);
    await expect(parsed, `${page}: ${command}`).resolves.toBeDefined();
  }
});

test("the reference of the library has all of its methods", () => {
  const page = readFileSync(join(root, "docs/reference/library.md"), "utf8");
  const methods = Object.getOwnPropertyNames(NodeClient.prototype);
  const missing = methods.filter(
    (name) =>
      name !== "constructor" && !new RegExp(`\`${name}\\((?:ns|topic|name|\\{|\\))`).test(page),
  );
  expect(missing).toEqual([]);
});

test("the pages in docs/reference are what npm run reference writes", async () => {
  const generated = await referencePages();
  const commandPages = readdirSync(join(root, "docs/reference/commands"));
  expect(commandPages.filter((name) => !(`commands/${name}` in generated))).toEqual([]);
  for (const [name, text] of Object.entries(generated)) {
    expect(readFileSync(join(root, "docs/reference", name), "utf8"), name).toBe(text);
  }
});

test("the page of dependencies says which of them are in the bundle", () => {
  const read = (path: string): string => readFileSync(join(root, path), "utf8");
  const { components } = JSON.parse(read("dist/sbom.cdx.json")) as {
    components: { name: string }[];
  };
  const { devDependencies } = JSON.parse(read("package.json")) as { devDependencies: object };
  const [, runTime = "", development = ""] = read("docs/internals/dependencies.md").split(
    /^## (?:Run time|Development)$/m,
  );
  const isIn = (section: string, name: string): boolean =>
    section.split("\n").some((line) => line.split("|")[1]?.includes(`\`${name}\``));
  const misplaced = Object.keys(devDependencies).filter((name) => {
    const isBundled = components.some((component) => component.name === name);
    return isBundled ? !isIn(runTime, name) : !isIn(runTime + development, name);
  });
  expect(misplaced).toEqual([]);
});
