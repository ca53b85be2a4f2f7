/** The public DHT's section of the status, which other commands read. */
export const featureName = "public-dht";

export type PublicDhtSection = {
  /** `starting`, `online`, or the cause of a failure. */
  readonly state: string;
  /** The id of the child process. */
  readonly pid: number | null;
  /** False if a join should not wait for a path. */
  readonly mayConnect: boolean;
};

/** A join waits this long, which is enough to pass one symmetric NAT. */
export const dhtAdmissionMs = 60_000;

/** Returns undefined if the daemon runs without the public DHT. */
export function publicDhtIn(status: object): PublicDhtSection | undefined {
  return (status as { [featureName]?: PublicDhtSection })[featureName];
}
