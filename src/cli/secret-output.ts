/** Says which commands write keys or private values in clear text, and keeps that output out of synchronized folders. */
import { refuseSecretAt, type Secret } from "../host/data-dir/synced-folder.ts";
import type { Command } from "./command.ts";
import type { Io } from "./output.ts";

type Options = Readonly<Record<string, unknown>>;
/** Without `file`, or with `-`, it goes to stdout. */
type SecretOutput = Secret & { readonly file?: unknown };

/** `coterie export` is missing here, since only its content tells. It calls `refuseSecretOutput` itself. */
const keyOutputs: Readonly<
  Record<string, (args: readonly string[], options: Options) => SecretOutput | false>
> = {
  backup: ([file], { to, verify, recipient, recipientsFile, encrypt }) =>
    !(verify ?? recipient ?? recipientsFile ?? encrypt) && {
      what: "a backup with this node's keys",
      otherWay: "encrypt it with --recipient",
      file: to ?? file,
    },
  invite: ([action], { recovery }) => action === undefined && !recovery && { what: "a ticket" },
  "network root-key": () => ({ what: "the root key" }),
  "token create": () => ({ what: "a token" }),
  ui: () => ({ what: "an address that signs a browser in" }),
};

/** The commands with `--namespace` that print none of its data. Any other one is taken to, including those of plugins. */
const printsNoData =
  /^(?:sync|on change|kv (?:put|import)|record (?:set|unset|rm)|set (?:add|rm)|log append|(?:kv|counter|log|doc) del)$/;

/** The index of the argument that names the output file. */
const fileArguments: Readonly<Record<string, number>> = { "kv export": 0, "doc edit": 1 };

export const privateExport: Secret = {
  what: "an export with private namespaces",
  otherWay: "encrypt it with --recipient, name only public ones with --namespace",
};

function secretOutputOf({ path, args }: Command, options: Options): SecretOutput | false {
  if (Object.hasOwn(keyOutputs, path)) return keyOutputs[path]!(args, options);
  const { namespace, output, otlp } = options;
  if (typeof namespace !== "string" || !namespace.startsWith("@") || printsNoData.test(path))
    return false;
  return {
    what: `data of ${namespace}`,
    otherWay: `encrypt it with: coterie export --namespace ${namespace} --recipient KEY FILE`,
    file: output ?? otlp ?? args[fileArguments[path] ?? -1],
  };
}

/** Call it before the command does anything. Rejects with `BAD_FILE`. */
export async function checkSecretOutput(command: Command, io: Io): Promise<void> {
  const secret = secretOutputOf(command, command.opts());
  if (secret) await refuseSecretOutput(io, secret.file as string | undefined, secret);
}

/** Rejects with `BAD_FILE` if the file, or else the one that stdout was redirected to, is in a synchronized folder. */
export async function refuseSecretOutput(
  { stdout }: Io,
  file: string | undefined,
  secret: Secret,
): Promise<void> {
  if (file !== undefined && file !== "-") {
    const { followLinks } = await import("./output-file.ts");
    // Writing reports a bad path.
    return refuseSecretAt(await followLinks(file).catch(() => file), secret);
  }
  const { fd } = stdout as { readonly fd?: number };
  const { descriptorPath } = await import("../host/platform/files/descriptor-path.ts");
  const path = fd === undefined ? undefined : await descriptorPath(fd);
  if (path !== undefined) refuseSecretAt(path, secret);
}
