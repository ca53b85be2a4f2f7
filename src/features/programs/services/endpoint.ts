/** Addresses of programs (a port, by default on a loopback address, or a unix socket), and names of services. */
import { connect, isIP, type LookupFunction, type Socket } from "node:net";
import { isAbsolute } from "node:path";
import { endpointText } from "../../../api/local-port.ts";
import {
  asHostPort,
  type IpEndpoint,
  isLoopbackHost,
  parseHostPort,
  parseIpEndpoint,
} from "../../../config/ip-endpoint.ts";
import { CoterieError, toCoterieError, quotePath } from "../../../core/errors.ts";
import type { Clock } from "../../../core/ports.ts";
import { isLanAddress, lanAddressHint } from "./lan/lans.ts";
import { serviceLimits } from "./limits.ts";

export type TcpEndpoint = IpEndpoint;
/** The host of a target may also be `localhost`, which stands for 127.0.0.1 and ::1. */
export type ServiceTarget =
  | ({ readonly kind: "tcp" } & TcpEndpoint)
  | { readonly kind: "unix"; readonly path: string };

/** sun_path holds 108 bytes on Linux, 104 on macOS. */
const unixPathBytesMax = 104;

/** Parses an IP address with a port; a port alone is on loopback. Throws `BAD_REQUEST`. */
export function checkEndpoint(text: string, what: string, portMin = 1): TcpEndpoint {
  const endpoint = parseIpEndpoint(asHostPort(text, "localhost"));
  if (endpoint === undefined || endpoint.port < portMin) {
    throw new CoterieError("BAD_REQUEST", `${JSON.stringify(text)} is not an address for ${what}`, {
      hint: "give a port, or an address and a port, such as 127.0.0.1:8080",
    });
  }
  return endpoint;
}

/** Parses an address to listen on, which is a loopback address unless `allowLan`. Throws `BAD_REQUEST` or `REFUSED`. */
export function checkListenEndpoint(text: string, what: string, allowLan = false): TcpEndpoint {
  if (allowLan) return checkLanEndpoint(text, what);
  const endpoint = checkEndpoint(text, what, 0);
  if (isLoopbackHost(endpoint.host)) return endpoint;
  throw new CoterieError("REFUSED", `${what} at ${endpoint.host} would let other machines in`, {
    hint: "give a loopback address, such as 127.0.0.1; or a LAN address with --allow-lan, which lets every device of that LAN in",
  });
}

/** Throws `BAD_REQUEST`. */
export function checkLanEndpoint(text: string, what: string): TcpEndpoint {
  const endpoint = checkEndpoint(text, what, 0);
  if (isLanAddress(endpoint.host)) return endpoint;
  const message = `--allow-lan needs a private IPv4 address of this machine, not ${endpoint.host}`;
  throw new CoterieError("BAD_REQUEST", message, { hint: lanAddressHint() });
}

/** Parses the target of a service. Throws `BAD_REQUEST`, or without `mayBeRemote`, `REFUSED` for another machine. */
export function checkTcpTarget(text: string, mayBeRemote = false): ServiceTarget {
  const given = parseHostPort(asHostPort(text, "localhost"));
  const isHost =
    given !== undefined &&
    given.port > 0 &&
    (isIP(given.host) > 0 || /^(?=.*[a-z])\w[\w.-]*$/i.test(given.host));
  if (isHost && isRemote(given)) {
    if (mayBeRemote) return { kind: "tcp", ...given };
    throw new CoterieError(
      isIP(given.host) > 0 ? "REFUSED" : "BAD_REQUEST",
      `the target of a service must be on this machine, not at ${given.host}`,
      {
        hint: "give a loopback address, such as 127.0.0.1, or allow another host with --remote",
      },
    );
  }
  const { host, port } = checkEndpoint(text, "the target of a service");
  const isLocalhost = /^localhost:/i.test(asHostPort(text, "localhost"));
  return { kind: "tcp", host: isLocalhost ? "localhost" : host, port };
}

export function isRemote({ host }: TcpEndpoint): boolean {
  return host !== "localhost" && !isLoopbackHost(host);
}

const lookUpLocalhost: LookupFunction = (_host, _options, done) => {
  done(null, [
    { address: "127.0.0.1", family: 4 },
    { address: "::1", family: 6 },
  ]);
};

/** Options for connecting to a target. Of the two addresses of `localhost`, servers often use only one. */
export function tcpOptions({ host, port }: TcpEndpoint) {
  return {
    host,
    port,
    autoSelectFamily: true,
    ...(host === "localhost" && { lookup: lookUpLocalhost }),
  };
}

export function checkUnixPath(path: string): string {
  if (isAbsolute(path) && Buffer.byteLength(path) <= unixPathBytesMax && !path.includes("\0")) {
    return path;
  }
  throw new CoterieError("BAD_REQUEST", `${quotePath(path)} is not the path of a unix socket`, {
    hint: `give an absolute path of at most ${unixPathBytesMax} bytes`,
  });
}

export function targetText(target: ServiceTarget): string {
  return target.kind === "unix" ? `unix:${target.path}` : endpointText(target);
}

export function sameTarget(a: ServiceTarget, b: ServiceTarget): boolean {
  return targetText(a) === targetText(b);
}

/** A service's name is a DNS label, because it is the first label of the service's host name. */
export function isServiceName(name: string): boolean {
  return (
    name.length <= serviceLimits.serviceNameBytesMax &&
    /^[a-z0-9](?:[a-z0-9-]*[a-z0-9])?$/.test(name)
  );
}

export function checkServiceName(name: string): string {
  if (isServiceName(name)) return name;
  throw new CoterieError("BAD_REQUEST", `${JSON.stringify(name)} is not a valid service name`, {
    hint: "1 to 63 lower-case letters, digits and inner hyphens",
  });
}

/** Connects to the program behind a service. Rejects `UNREACHABLE` or `TIMEOUT`. Each half closes on its own. */
export function connectTarget(
  target: ServiceTarget,
  clock: Clock,
  withinMs: number,
): Promise<Socket> {
  const where =
    target.kind === "unix" ? { path: target.path } : { ...tcpOptions(target), noDelay: true };
  return new Promise((resolve, reject) => {
    const socket = connect({ ...where, allowHalfOpen: true });
    const fail = (error: CoterieError): void => {
      socket.destroy();
      reject(error);
    };
    const cancel = clock.after(withinMs, () => {
      fail(
        new CoterieError("TIMEOUT", "the program behind the service did not accept the connection"),
      );
    });
    socket.on("error", (error) => {
      cancel();
      fail(new CoterieError("UNREACHABLE", toCoterieError(error).message, { cause: error }));
    });
    socket.once("connect", () => {
      cancel();
      resolve(socket);
    });
  });
}
