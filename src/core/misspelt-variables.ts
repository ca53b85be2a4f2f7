/** Not every unknown variable with the prefix is a mistake: scripts have their own, and Kubernetes sets some for a service "coterie". */
import { CoterieError } from "./errors.ts";
import { suggest } from "./suggest.ts";

type Environment = Readonly<Record<string, string | undefined>>;

const prefix = "COTERIE_";

/** Throws `BAD_CONFIG` for a variable that is a typo of a `known` one. Returns warnings of those that only resemble one. */
export function checkVariableNames(env: Environment, known: readonly string[]): string[] {
  const words = known.map((name) => name.slice(prefix.length));
  return Object.keys(env).flatMap((name) => {
    if (!name.startsWith(prefix) || known.includes(name) || !env[name]) return [];
    const word = name.slice(prefix.length);
    const near = suggest(word.toUpperCase(), words);
    if (near === undefined) return [];
    const hint = `did you mean ${prefix}${near}?`;
    const isVariant = word.startsWith(near) && /^[_\d]/.test(word.slice(near.length));
    if (isVariant || Math.abs(word.length - near.length) > 2) return `${name} is ignored; ${hint}`;
    throw new CoterieError("BAD_CONFIG", `${name} is not a variable of coterie`, {
      hint: `${hint} Otherwise, unset it`,
    });
  });
}
