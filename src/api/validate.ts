/**
 * Validation of requests with compiled schemas (compiled at first use: a daemon that starts has other things to do).
 *
 * Query strings, strictly: every parameter known, of its type, and given once if it is no list.
 */
import type { TArray, TObject, TSchema } from "typebox";
import { Compile, Pointer, type Validator } from "typebox/schema";
import { CoterieError } from "../core/errors.ts";
import { durationText } from "../core/units.ts";
import { adviceFor } from "./client/check-options.ts";
import { percentDecode } from "./router.ts";

const validators = new WeakMap<TSchema, Validator>();

/** Throws `BAD_REQUEST` that names the first wrong field of `value`, called `where` as a whole. */
export function validate(schema: TSchema, value: unknown, where: string): void {
  const validator = validatorOf(schema);
  if (validator.Check(value)) return;
  const [, errors] = validator.Errors(value);
  throw new CoterieError("BAD_REQUEST", validationProblem(schema, errors, where));
}

function validatorOf(schema: TSchema): Validator {
  return validators.getOrInsertComputed(schema, () => Compile(schema) as Validator);
}

type ValidationErrors = ReturnType<Validator["Errors"]>[1];

function validationProblem(schema: TSchema, errors: ValidationErrors, where: string): string {
  for (const error of [...unknownFieldErrors(errors), ...errors]) {
    const place = `${where}${error.instancePath}`;
    if (error.keyword === "additionalProperties") {
      const [name = ""] = error.params.additionalProperties;
      return `${place}: unknown field ${JSON.stringify(name)}`;
    }
    if (error.keyword === "unevaluatedProperties") {
      const [name = ""] = error.params.unevaluatedProperties;
      return `${place}: unknown field ${JSON.stringify(name)}`;
    }
    if (error.keyword === "const") {
      return `${place} must be one of ${allowedValues(errors, error.instancePath)}`;
    }
    const [, duration] = /\b(\w+)Ms$/.exec(error.instancePath) ?? [];
    if (duration !== undefined && (error.keyword === "maximum" || error.keyword === "minimum")) {
      // in the terms of the flag that it usually comes from
      const bound = error.keyword === "maximum" ? "at most" : "at least";
      return `${duration} must be ${bound} ${durationText(Number(error.params.limit))}`;
    }
    if (["type", "minimum", "maximum"].includes(error.keyword)) {
      const wanted = numberText(Pointer.Get(schema, error.schemaPath.slice(1)) ?? {});
      // People mistype numbers in forms and flags, where the parts of a request mean nothing.
      const field = place.replace(/^(?:query|body)\//, "");
      if (wanted !== undefined) return `${field} must be ${wanted}`;
    }
    // the refusal of the unknown field itself, which the error that names it follows
    if (error.keyword !== "boolean") return `${place} ${error.message}`;
  }
  return `${where} does not match its schema`;
}

/** These come first, since a misspelt field also causes a missing one. In a union, they count only for a variant that otherwise fits. */
function unknownFieldErrors(errors: ValidationErrors): ValidationErrors {
  const others = errors.filter(
    ({ keyword }) => !["additionalProperties", "boolean"].includes(keyword),
  );
  return errors.filter(({ keyword, schemaPath }) => {
    if (keyword !== "additionalProperties") return false;
    const [variant] = /^.*\/anyOf\/\d+/.exec(schemaPath) ?? [];
    return !variant || !others.some((other) => `${other.schemaPath}/`.startsWith(`${variant}/`));
  });
}

type NumberSchema = {
  readonly type?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
};

/** Such as `a whole number from 1 to 100`; undefined for the schema of anything else. */
function numberText({ type, minimum, maximum }: NumberSchema): string | undefined {
  if (type !== "integer" && type !== "number") return undefined;
  const kind = type === "integer" ? "a whole number" : "a number";
  if (maximum === undefined) return minimum === undefined ? kind : `${kind} of at least ${minimum}`;
  return `${kind} ${minimum === undefined ? "of at most" : `from ${minimum} to`} ${maximum}`;
}

function allowedValues(errors: ValidationErrors, path: string): string {
  return errors
    .flatMap((error) => (error.keyword === "const" && error.instancePath === path ? [error] : []))
    .map((error) => JSON.stringify(error.params.allowedValue))
    .join(", ");
}

/**
 * The parameters by the schema's names, numbers and booleans converted. Throws `BAD_REQUEST` naming the parameter.
 * A plus sign is a space, as HTML forms and `URLSearchParams` have it.
 */
export function parseQuery(search: string, schema: TObject | undefined): Record<string, unknown> {
  const query: Record<string, unknown> = {};
  for (const part of search.split("&")) {
    if (part === "") continue;
    const [name, text] = splitParameter(part);
    const type = schema?.properties[name];
    if (type === undefined || !Object.hasOwn(schema?.properties ?? {}, name)) {
      throw new CoterieError("BAD_REQUEST", `unknown query parameter ${JSON.stringify(name)}`, {
        hint: adviceFor(name, Object.keys(schema?.properties ?? {})),
      });
    }
    if (isArraySchema(type)) {
      const items = (query[name] ??= []) as unknown[];
      items.push(convertParameter(text, type.items));
      continue;
    }
    if (Object.hasOwn(query, name)) {
      throw new CoterieError("BAD_REQUEST", `the query parameter "${name}" is given twice`);
    }
    query[name] = convertParameter(text, type);
  }
  if (schema !== undefined) validate(schema, query, "query");
  return query;
}

function isArraySchema(schema: TSchema): schema is TArray {
  return (schema as { type?: unknown }).type === "array";
}

function splitParameter(part: string): [name: string, value: string] {
  const equals = part.indexOf("=");
  const name = equals < 0 ? part : part.slice(0, equals);
  const value = equals < 0 ? "" : part.slice(equals + 1);
  return [decodeParameter(name), decodeParameter(value)];
}

function decodeParameter(text: string): string {
  return percentDecode(text.replaceAll("+", "%20"), "query");
}

/** What cannot be converted stays text, for the schema to refuse. */
function convertParameter(text: string, schema: TSchema): unknown {
  const type = (schema as { type?: unknown }).type;
  if (type === "integer" && /^\d{1,16}$/.test(text)) return Number(text);
  if (type === "boolean" && (text === "true" || text === "false")) return text === "true";
  return text;
}
