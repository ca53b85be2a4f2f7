/** What the requests of a token share: its limits, and a signal that ends its streams when it expires or is removed. */
import { createBodyMemoryLimiter, type MemoryReservation } from "../../../api/request-body.ts";
import type { ServerContext } from "../../../api/request.ts";
import { createRouter } from "../../../api/router.ts";
import { CoterieError } from "../../../core/errors.ts";
import { TokenBucket } from "../../../core/token-bucket.ts";
import { type FeatureContext, routesOf } from "../../framework/feature.ts";
import { routesInScope } from "./scope.ts";
import { boundRoutes } from "./token-binding.ts";
import type { TokenInfo, Tokens } from "./tokens.ts";

/** Enough for twenty tabs with several followers each. */
export const streamsMax = 128;
const requestRate = { burst: 500, perSecond: 100 };
/** Bytes of request bodies. */
const uploadRate = { burst: 16 * 2 ** 20, perSecond: 2 ** 20 };
const bodyBytesMax = 16 * 2 ** 20;
/** Timers stand still while the machine sleeps, so streams are checked again and again. */
const expiryCheckMs = 60_000;

export type SessionDeps = Pick<
  FeatureContext,
  "clock" | "daemon" | "log" | "metrics" | "node" | "state"
> & {
  readonly tokens: Tokens;
};

export class TokenSession {
  readonly context: ServerContext;
  readonly #deps: SessionDeps;
  readonly #expiresAt: number | null;
  readonly #ending = new AbortController();
  readonly #requests = new TokenBucket(requestRate);
  /** Counted apart, so that moving cursors cannot hold edits up. */
  readonly #presenceRequests = new TokenBucket(requestRate);
  readonly #uploads = new TokenBucket(uploadRate);
  #cancelTimer = (): void => undefined;

  constructor(deps: SessionDeps, token: TokenInfo) {
    this.#deps = deps;
    this.#expiresAt = token.expiresAt;
    const reserve = createBodyMemoryLimiter(bodyBytesMax);
    const allowed = routesInScope(routesOf(deps.daemon), token);
    const match = createRouter(boundRoutes(deps, token, allowed));
    this.context = {
      clock: deps.clock,
      log: deps.log,
      metrics: deps.metrics,
      checkHeaders: () => this.#endWhenExpired(),
      match: (method, target) => {
        const isPresence = method === "PUT" && target.startsWith("/v1/room/");
        this.#countRequest(isPresence ? this.#presenceRequests : this.#requests);
        return match(method, target);
      },
      reserveBodyMemory: () => this.#limitUpload(reserve()),
      warning: () => undefined,
      stopping: this.#ending.signal,
      streamsMax,
      streams: 0,
      isDraining: false,
      working: 0,
    };
    this.#endWhenExpired();
  }

  /** Requests fail with the reason from now on, and streams end with it. */
  end(reason: CoterieError): void {
    this.#cancelTimer();
    this.#ending.abort(reason);
  }

  #endWhenExpired(): void {
    if (this.#expiresAt === null) return;
    const leftMs = this.#expiresAt - this.#deps.clock.wallMs();
    if (leftMs <= 0) {
      this.end(
        new CoterieError("REFUSED", "the token has expired", { hint: "create another one" }),
      );
      return;
    }
    this.#cancelTimer();
    const delayMs = Math.min(leftMs, expiryCheckMs);
    this.#cancelTimer = this.#deps.clock.after(delayMs, () => this.#endWhenExpired());
  }

  #countRequest(bucket: TokenBucket): void {
    if (bucket.take(this.#deps.clock.monotonicMs())) return;
    throw new CoterieError(
      "OVERLOADED",
      `a token is limited to ${requestRate.perSecond} requests/s`,
    );
  }

  #limitUpload({ take, [Symbol.dispose]: release }: MemoryReservation): MemoryReservation {
    return {
      take: (bytes) => {
        take(bytes);
        if (this.#uploads.take(this.#deps.clock.monotonicMs(), bytes)) return;
        throw new CoterieError("OVERLOADED", "a token is limited to uploads of 1 MiB/s");
      },
      [Symbol.dispose]: release,
    };
  }
}
