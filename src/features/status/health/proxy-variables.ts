/** The proxy variables of a shell can differ from those of a daemon that started elsewhere. */
import { hidePassword } from "../../../core/proxy-url.ts";
import type { Doctor, DoctorCheck } from "./schema.ts";

type Variables = Readonly<Record<string, string | undefined>>;

const proxyVariable = /^(?:https?|all|no)_proxy$/i;

/** Returns the proxy variables that are set, or undefined if none of them names a proxy. */
export function proxyVariables(env: Variables): Record<string, string> | undefined {
  const entries = Object.entries(env).flatMap(([name, value]) =>
    proxyVariable.test(name) && value ? [[name, value] as const] : [],
  );
  return entries.every(([name]) => /^no_/i.test(name)) ? undefined : Object.fromEntries(entries);
}

/** Replaces all of them, since an old `https_proxy` would override a new `HTTPS_PROXY`. */
export function replaceProxyVariables(variables: Variables): void {
  for (const name of Object.keys(process.env))
    if (proxyVariable.test(name)) delete process.env[name];
  Object.assign(process.env, proxyVariables(variables));
}

/** Returns `NAME=VALUE` for each, without passwords. */
export function shownProxyVariables(env: Variables): string[] {
  return Object.entries(proxyVariables(env) ?? {}).map(
    ([name, value]) => `${name}=${hidePassword(value)}`,
  );
}

export function shellProxyChecks(shell: Variables, report: Doctor): DoctorCheck[] {
  const lacking = shownProxyVariables(shell).filter(
    (each) => report.proxyVariables?.includes(each) === false,
  );
  if (lacking.length === 0) return [];
  const detail = `this shell has ${lacking.join(" and ")}, which the daemon lacks`;
  const remedy = "set network.proxy, or pass on this shell's variables: coterie restart";
  return [{ name: "proxy", verdict: "warn", detail, remedy }];
}
