/** Parses the command line of a contributor's script. A mistake ends the process with a message and exit code 2. */
import { parseArgs, type ParseArgsConfig } from "node:util";

type FlagsConfig = ParseArgsConfig & {
  /** What `--help` prints, by default a list of the flags. */
  readonly help?: string;
  /** The flags that take numbers separated by commas, although their default is a single number. */
  readonly lists?: readonly string[];
};

const number = /^\d*\.?\d+(e\d+)?$/;
const isNumberList = (text: string): boolean => text.split(",").every((part) => number.test(part));

export function refuse(message: string): never {
  console.error(`${message}\nRun it with --help for its usage.`);
  process.exit(2);
}

/** Works like `parseArgs`, and answers `--help`. A flag whose default is numeric accepts only numbers. */
export function parseFlags<T extends FlagsConfig>(config: T): ReturnType<typeof parseArgs<T>> {
  if (process.argv.includes("--help") || process.argv.includes("-h")) {
    console.log(config.help ?? listFlags(config));
    process.exit(0);
  }
  try {
    const parsed = parseArgs(config);
    checkNumbers(config, parsed.values);
    return parsed;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

function checkNumbers({ options = {}, lists = [] }: FlagsConfig, values: object): void {
  for (const [name, value] of Object.entries(values)) {
    const usual = options[name]?.default;
    if (typeof usual !== "string" || !isNumberList(usual)) continue;
    const isList = usual.includes(",") || lists.includes(name);
    const isValid = isList ? isNumberList(value) : number.test(value);
    if (!isValid) refuse(`--${name} takes a number, as in --${name} ${usual}, not "${value}"`);
  }
}

function listFlags({ options = {} }: FlagsConfig): string {
  const lines = Object.entries(options).map(([name, { type, default: usual }]) => {
    if (type === "boolean") return `  --${name}`;
    return usual ? `  --${name} VALUE (default: ${String(usual)})` : `  --${name} VALUE`;
  });
  return lines.length === 0 ? "This script has no options." : ["Options:", ...lines].join("\n");
}
