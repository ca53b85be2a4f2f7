/**
 * A daemon that accepts injected faults, as every node of a testnet does, has the warning `FAULTS_ENABLED` in JSON and in the metrics.
 * People see it as a note instead, since nothing is wrong until a fault is injected.
 */
type Coded = { readonly code?: string };

export const faultModeText = "fault injection is enabled";

export const isFaultMode = ({ code }: Coded): boolean => code === "FAULTS_ENABLED";

/** Adds the note to a line that describes the node. */
export function withFaultNote(text: string, faultsEnabled: boolean): string {
  return faultsEnabled ? `${text}; ${faultModeText}` : text;
}
