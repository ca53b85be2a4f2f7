/** The variables that the manual tells users to set for the daemon. `restart` and `autostart` take them over from the shell. */
import { resolveFromStart } from "../../../host/process/start-directory.ts";

const names = ["NODE_EXTRA_CA_CERTS", "SBATCH_ACCOUNT", "SBATCH_PARTITION", "SLURM_CONF"];

export function keptVariables(
  env: Readonly<Record<string, string | undefined>>,
): Record<string, string> {
  const kept = Object.fromEntries(names.flatMap((name) => (env[name] ? [[name, env[name]]] : [])));
  // The daemon has another working directory.
  kept["NODE_EXTRA_CA_CERTS"] &&= resolveFromStart(kept["NODE_EXTRA_CA_CERTS"]);
  return kept;
}
