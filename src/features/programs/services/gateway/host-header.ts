/** Translates between the gateway's host and the one that a program insists on (`--host-header`). */
export function isHostHeader(value: unknown): value is string {
  const form = /^(?:\w[\w.-]{0,252}|\[[\da-f:.]{2,45}\])(?::\d{1,5})?$/i;
  return typeof value === "string" && form.test(value);
}

const urlHeaders = /^(?:origin|referer|destination|location|content-location)$/i;

/** Replaces a host in a header. URLs of other sites stay, so that the program can still recognize cross-site requests. */
export function replaceHost(
  [name, value]: readonly [string, string],
  from: string | undefined,
  to: string | undefined,
): [string, string] {
  if (from === undefined || to === undefined) return [name, value];
  if (name.toLowerCase() === "host") return [name, to];
  const [, host = "", rest = ""] = /^(?:http:)?\/\/([^/?#]+)(.*)$/i.exec(value) ?? [];
  const isOwn = urlHeaders.test(name) && canonical(host) === canonical(from);
  return [name, isOwn ? `http://${to}${rest}` : value];
}

const canonical = (host: string): string => host.toLowerCase().replace(/:80$/, "");
