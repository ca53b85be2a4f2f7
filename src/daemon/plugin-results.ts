/** Validates what the callbacks of a plugin return. Each function returns a copy that is safe to use, or throws an error that says what is wrong. */
import type { Gauge } from "../features/framework/feature.ts";
import type { Problem } from "../features/framework/problem.ts";

export function demand(isValid: boolean, fault: string): asserts isValid {
  if (!isValid) throw new TypeError(fault);
}

export function notPromised<T>(result: T): T {
  if (!(result instanceof Promise)) return result;
  result.catch(() => undefined); // The promise itself is reported.
  throw new TypeError("it must not return a promise");
}

export function validStatus(status: unknown): unknown {
  const text = JSON.stringify(status) as string | undefined;
  return text === undefined ? undefined : JSON.parse(text);
}

const isText = (value: unknown): value is string => typeof value === "string";

/** Follows the grammar of Prometheus' text format, and leaves its naming conventions to the author. */
export function validGauge({ name, help, value }: Gauge): Gauge {
  const isName = isText(name) && /^[a-z_:][\w:]*$/i.test(name);
  demand(isName, `${JSON.stringify(name)} is not a valid metric name`);
  demand(isText(help), `${name} has no help text`);
  if (value === undefined || typeof value === "number") return { name, help, value };
  const { label, values } = { ...value };
  demand(values instanceof Object || isText(label), `the value of ${name} is not a number`);
  demand(isText(label) && /^(?!__)[a-z_]\w*$/i.test(label), `${name} has an invalid label name`);
  const samples = Object.entries<unknown>(values).map(([key, each]) => {
    // Bigints and numeric strings make valid samples too.
    const isNumeric = typeof each === "number" || Number.parseFloat(String(each)) === Number(each);
    demand(isNumeric, `a value of ${name} is not a number`);
    return [key.toWellFormed(), Number(each)] as const;
  });
  return { name, help, value: { label, values: Object.fromEntries(samples) } };
}

/** An incomplete problem is kept, since it may be an error that has to fail `status --check`. */
export function validProblem({ code, severity, message, fix }: Problem): Problem {
  demand(isText(code) || isText(message), "a problem needs a code and a message");
  return {
    code: isText(code) ? code : "PLUGIN_FAULTY",
    severity: severity === "error" ? severity : "warning",
    message: isText(message) ? message : code,
    fix: isText(fix) ? fix : "",
  };
}
