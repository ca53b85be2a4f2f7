/** How to run each proxy and reverse proxy without root. The recipes come from the NAT guide. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { quote } from "../../../src/cli/next-steps.ts";
import { httpsPort, type ProxyKind, type Website, websiteName } from "../world.ts";

export type ProgramName = ProxyKind | Website["server"];

export type Program = {
  readonly port: number;
  /** The command stays in the foreground, and reads `NAME.conf` in the working directory. */
  readonly command: string;
  config(): string;
};

const proxyUser = "ada";
/** This password needs percent-encoding in a URL. */
const proxyPassword = "s3cret@work";

const newCertificate = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1";

/** Makes a CA, the website's certificate and Squid's password file in the working directory. */
export const credentialsScript = `
${newCertificate} -subj "/CN=Test CA" -keyout ca.key -out ca.pem
${newCertificate} -subj /CN=${websiteName} -keyout site.key -out site.pem -CA ca.pem -CAkey ca.key \
  -addext subjectAltName=DNS:${websiteName} -addext basicConstraints=CA:FALSE
echo "${proxyUser}:$(openssl passwd -apr1 ${quote(proxyPassword)})" > passwords
`;

const squidPort = 3128;
const dantePort = 1080;

export const programs: Readonly<Record<ProgramName, Program>> = {
  nginx: {
    port: httpsPort,
    command: 'nginx -p "$PWD" -c nginx.conf -e stderr',
    config: () => `
daemon off;
pid nginx.inner-pid;
error_log stderr notice;
events {}
http {
  access_log nginx.log;
  client_body_temp_path temp;
  proxy_temp_path temp;
  fastcgi_temp_path temp;
  uwsgi_temp_path temp;
  scgi_temp_path temp;
  server {
    listen ${httpsPort} ssl;
    ssl_certificate site.pem;
    ssl_certificate_key site.key;
    ${fromGuide(/^```nginx\n(.*?)^```/ms)}
  }
}
`,
  },
  caddy: {
    port: httpsPort,
    command: 'env HOME="$PWD" caddy run --adapter caddyfile --config caddy.conf',
    config: () => `
{
  admin off
  auto_https off
  skip_install_trust
}
${websiteName}:${httpsPort} {
  tls site.pem site.key
  ${fromGuide(/^```caddyfile\n(.*?)^```/ms)}
}
`,
  },
  squid: {
    port: squidPort,
    command: "squid -N -f squid.conf",
    config: () => `
http_port ${squidPort}
visible_hostname proxy
pid_filename none
pinger_enable off
cache_log /proc/self/cwd/squid.log
access_log stdio:/proc/self/cwd/squid.log
auth_param basic program /usr/lib/squid/basic_ncsa_auth passwords
acl staff proxy_auth REQUIRED
acl https port ${httpsPort}
http_access deny !staff
http_access allow CONNECT https
http_access deny all
`,
  },
  dante: {
    port: dantePort,
    command: "danted -f dante.conf -p dante.inner-pid",
    config: () => `
logoutput: stderr
internal: 0.0.0.0 port = ${dantePort}
external.protocol: ipv4
external: eth0
clientmethod: none
socksmethod: none
client pass { from: 0/0 to: 0/0 }
socks pass {
  from: 0/0 to: 0/0 port = ${httpsPort}
  command: connect
  log: connect disconnect error
}
`,
  },
};

/** The variable with which an office tells programs about its proxy. */
export function proxyVariable(kind: ProxyKind, ip: string): Record<string, string> {
  if (kind === "dante") return { ALL_PROXY: `socks5://${ip}:${dantePort}` };
  const login = `${proxyUser}:${encodeURIComponent(proxyPassword)}`;
  return { HTTPS_PROXY: `http://${login}@${ip}:${squidPort}` };
}

/** The settings of the member behind the reverse proxy. */
export function websiteSettings(): { websocket: string; url: string } {
  return {
    websocket: fromGuide(/^coterie config set network\.websocket (\S+)$/m),
    url: fromGuide(/^coterie config set network\.announce (wss:\S+)$/m),
  };
}

function fromGuide(pattern: RegExp): string {
  const guide = readFileSync(join(import.meta.dirname, "../../../docs/guides/nat.md"), "utf8");
  const found = pattern.exec(guide)?.[1];
  if (found === undefined) throw new Error(`nothing in the NAT guide matches ${pattern}`);
  return found;
}
