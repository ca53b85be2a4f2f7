/** Compares the type declarations of a release with the current ones, by a program that the compiler checks. */
import { readFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";

/** `Lost` is a union of the paths that an old type has and a new one lacks. Private fields keep classes from being compared directly. */
const comparison = `
type Plain = string | number | bigint | boolean | null | undefined | void | Uint8Array | AbortSignal;
type Keys<T> = T extends unknown ? keyof T : never;
type At<T, K> = T extends unknown ? (K extends keyof T ? T[K] : never) : never;
type Wrapper<T> = readonly T[] | Promise<T> | AsyncIterable<T>;
type Inner<T> = T extends readonly (infer I)[] ? I : T extends Promise<infer I> ? I : T extends AsyncIterable<infer I> ? I : never;
type Fn = (...given: never) => unknown;
type Given<T> = T extends (...given: infer A) => unknown ? Omit<A, keyof unknown[]> : never;
type Result<T> = T extends (...given: never) => infer R ? R : never;
type Lost<Old, New, Path extends string, Depth extends 0[] = []> =
  Depth["length"] extends 6 ? never
  : unknown extends New ? never
  : [Old, Depth] extends [{ parseAsync: Fn }, [0, ...0[]]] ? never // each method of a command returns it again
  : Old extends void ? never
  : Old extends Plain ? (Old extends New ? never : Path)
  : Old extends Fn ? [Extract<New, Fn>] extends [never] ? Path
    : Lost<Given<Old>, Given<New>, \`\${Path} argument\`, [...Depth, 0]> | Lost<Result<Old>, Result<New>, \`\${Path}()\`, [...Depth, 0]>
  : Old extends Wrapper<unknown> ? Lost<Inner<Old>, Inner<New>, Path, [...Depth, 0]>
  : LostFields<Old, New, Path, Depth, keyof Old & string>;
type LostFields<Old, New, Path extends string, Depth extends 0[], K extends keyof Old & string> =
  K extends Keys<New>
    ? K extends "request" | "requestBytes" | "stream" | "streamBytes" ? never // the routes are compared one by one
      : Lost<Old[K], At<New, K>, \`\${Path}.\${K}\`, [...Depth, 0]>
    : \`\${Path}.\${K}\`;
`;

/** `folder` has the package.json and the declarations of the release. `exceptions` are paths that may be lost. */
export function comparisonProgram(
  folder: string,
  surface: readonly string[],
  exceptions: readonly string[],
): string {
  const { exports } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const checks = Object.entries<{ types: string }>(exports).flatMap(([entry, { types }]) => {
    const file = join(folder, types);
    const [old, current] = [file.replace(/d\.ts$/, "js"), posix.join("coterie", entry)].map(
      (name) => `import(${JSON.stringify(name)})`,
    );
    return [
      ...surface
        .flatMap((fact) => (fact.startsWith(`export ${entry} `) ? fact.split(" ")[2]! : []))
        .map((name) => `Lost<typeof ${old}.${name}, typeof ${current}.${name}, "${name}">`),
      ...typesIn(file).map((name) => `Lost<${old}.${name}, ${current}.${name}, "${name}">`),
    ];
  });
  const allowed = ["never", ...exceptions.map((path) => JSON.stringify(path))].join(" | ");
  return [
    comparison,
    ...checks.map((check, index) => `export const kept${index}: ${allowed} = null! as ${check};`),
  ].join("\n");
}

/** The types that a declaration file exports, with `never` for each parameter that has no default. */
function typesIn(file: string): string[] {
  const text = readFileSync(file, "utf8");
  const own = Array.from(
    text.matchAll(/^export (?:type|interface|declare class) (\w+)(<[^=>]*>)?/gm),
    ([, name, parameters = ""]) => name + parameters.replaceAll(/[^<,>]+/g, "never"),
  );
  const passedOn = [
    ...text.matchAll(/^export (?:type )?(\*|\{[^}]*\}) from "(\..*)\.[jt]s"/gm),
  ].flatMap(([, names, path]) => {
    const all = typesIn(join(dirname(file), `${path}.d.ts`));
    return names === "*"
      ? all
      : all.filter((name) => names!.split(/\W+/).includes(name.split("<")[0]!));
  });
  return [...own, ...passedOn];
}
