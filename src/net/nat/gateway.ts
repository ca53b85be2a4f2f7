/** A router that forwards TCP ports. */
export type Gateway = {
  /** The router may choose another external port than `wantedPort`, and a shorter lifetime. */
  map(
    port: number,
    signal: AbortSignal,
    wantedPort?: number,
  ): Promise<{
    readonly externalHost: string;
    readonly externalPort: number;
    readonly seconds?: number;
  }>;
  /** Resolves when the router announces that the results of `map` no longer hold. Rejects if it cannot listen, or the signal aborts. */
  untilChanged?(signal: AbortSignal): Promise<"restart" | "new address">;
  /** Closes the ports that `map` has opened. */
  stop(signal: AbortSignal): Promise<void>;
};

export const mappingSeconds = 3_600;
