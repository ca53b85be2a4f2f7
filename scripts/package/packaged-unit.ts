import { systemdUnit } from "../../src/host/platform/autostart/systemd-unit.ts";

/**
 * The user unit in the Debian package. It never creates a node, because a data directory whose disk
 * is not mounted looks the same as a first start.
 */
export function packagedUnit(program = "/usr/bin/coterie"): string {
  return systemdUnit({ command: [program, "up", "--no-create"], environment: {} });
}
