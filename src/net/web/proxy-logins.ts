/** Offices lock an account after a few wrong passwords, so a password that a proxy has refused is held back for a long time. */
import QuickLRU from "quick-lru";
import { CoterieError } from "../../core/errors.ts";
import type { ProxyServer } from "../../core/proxy-url.ts";
import { systemClock } from "../../host/system.ts";
import { netLimits } from "../limits.ts";
import { failure, hints } from "./failures.ts";

type Login =
  | { readonly state: "trying"; readonly ended: Promise<unknown> }
  | { readonly state: "accepted" }
  | { readonly state: "refused"; readonly error: CoterieError; readonly untilMs: number };

/** By proxy, user and password, so that a changed setting is tried at once. */
const logins = new QuickLRU<string, Login>({ maxSize: 16 });

/** Runs `tunnel`, which sends the proxy's credentials. Until those have worked, only one runs at a time. */
export async function logIn(proxy: ProxyServer, tunnel: () => Promise<void>): Promise<void> {
  const { name, user, password } = proxy;
  if (user === "" && password === "") return tunnel();
  const key = JSON.stringify([name, user, password]);
  let login = logins.get(key);
  for (; login?.state === "trying"; login = logins.get(key)) await login.ended;
  if (login?.state === "refused" && systemClock.monotonicMs() < login.untilMs) throw login.error;
  const attempt = tunnel().then(
    () => void logins.set(key, { state: "accepted" }),
    (error: unknown) => {
      throw noteFailure(key, error);
    },
  );
  if (login?.state !== "accepted")
    logins.set(key, { state: "trying", ended: attempt.catch(() => undefined) });
  return attempt;
}

/** Returns the error to report. */
function noteFailure(key: string, cause: unknown): unknown {
  if (!(cause instanceof CoterieError) || cause.hint !== hints.password) {
    if (logins.get(key)?.state === "trying") logins.delete(key);
    return cause;
  }
  const { proxyRefusedMs } = netLimits;
  const pause = `unless it is changed, it is sent only every ${proxyRefusedMs / 60_000} minutes`;
  const error = failure(`${cause.message}; ${pause}`, hints.password);
  logins.set(key, { state: "refused", error, untilMs: systemClock.monotonicMs() + proxyRefusedMs });
  return error;
}
