type TypeWords = { readonly noun: string; readonly readCommand?: string };

const known: ReadonlyMap<string, TypeWords> = new Map([
  ["register", { noun: "plain key", readCommand: "kv get" }],
  ["multi", { noun: "multi-value key", readCommand: "kv get --all" }],
  ["record", { noun: "record", readCommand: "record get" }],
  ["counter", { noun: "counter", readCommand: "counter get" }],
  ["set", { noun: "set element", readCommand: "set has" }],
  ["log", { noun: "log", readCommand: "log tail" }],
  ["doc", { noun: "document", readCommand: "doc get" }],
]);

/** Returns what the manual calls a stored type, and the command that reads it. */
export function typeWords(type: string): TypeWords {
  return known.get(type) ?? { noun: `"${type}" value` };
}

/** The types that a read of a missing key looks for. */
export const readableTypes = ["register", "record", "counter", "log", "set"] as const;

export function namesakeHint(type: string): string {
  return `there is a ${type === "set" ? type : typeWords(type).noun} of this name`;
}
