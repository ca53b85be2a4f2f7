/** Says which commands write keys or private values in clear text, and keeps that output from other members and users. */
import { refuseOpenDisk, refuseSecretAt, type Secret } from "../host/data-dir/secret-paths.ts";
import { folderAround } from "../host/data-dir/synced-folder.ts";
import type { Command } from "./command.ts";
import type { CommandContext } from "./context.ts";
import type { Io } from "./output.ts";

type Options = Readonly<Record<string, unknown>>;
/** Without `file`, or with `-`, it goes to stdout. */
type SecretOutput = Secret & { readonly file?: unknown; readonly namespace?: string };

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
    namespace,
    otherWay: `encrypt it with: coterie export --namespace ${namespace} --recipient KEY FILE`,
    file: output ?? otlp ?? args[fileArguments[path] ?? -1],
  };
}

/** The mode of a new file with values of the namespace, if not the usual one. */
export function outputModeOf(namespace: string): number | undefined {
  return namespace.startsWith("@") ? 0o600 : undefined;
}

/** Call it before the command does anything. Rejects with `BAD_FILE`. */
export async function checkSecretOutput(command: Command, call: CommandContext): Promise<void> {
  const secret = secretOutputOf(command, command.opts());
  if (!secret) return;
  const path = await outputPath(call.io, secret.file as string | undefined);
  if (path === undefined) return;
  const folder = folderAround(path);
  if (folder !== undefined && secret.namespace !== undefined) {
    const { showsNoMore } = await import("./folder-readers.ts");
    // Without an answer, as from a daemon that is down, the folder may have any reader.
    if (await showsNoMore(call.client, folder, secret.namespace).catch(() => false))
      return refuseOpenDisk(path, secret);
  }
  refuseSecretAt(path, secret);
}

/** Rejects with `BAD_FILE` if other members or users could read the output. */
export async function refuseSecretOutput(
  io: Io,
  file: string | undefined,
  secret: Secret,
): Promise<void> {
  const path = await outputPath(io, file);
  if (path !== undefined) refuseSecretAt(path, secret);
}

/** Returns the file, or else the one that stdout was redirected to. */
async function outputPath({ stdout }: Io, file: string | undefined): Promise<string | undefined> {
  if (file !== undefined && file !== "-") {
    const { followLinks } = await import("./output-file.ts");
    // Writing reports a bad path.
    return followLinks(file).catch(() => file);
  }
  const { fd } = stdout as { readonly fd?: number };
  const { descriptorPath } = await import("../host/platform/files/descriptor-path.ts");
  return fd === undefined ? undefined : descriptorPath(fd);
}
