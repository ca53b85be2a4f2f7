export const importFormats = [
  "jsonl",
  "json",
  "csv",
  "tsv",
  "env",
  "properties",
  "consul",
  "etcd",
] as const;
export type ImportFormat = (typeof importFormats)[number];

/** What the user says about the file of `kv import`. */
export type FileOptions = {
  readonly format?: ImportFormat;
  readonly encoding?: string;
  readonly keyColumn?: string;
  readonly valueColumn?: string;
};
