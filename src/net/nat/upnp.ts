/** Port mapping by UPnP, with the actions that versions 1 and 2 of the Internet Gateway Device have in common. */
import { once } from "node:events";
import { type IncomingMessage, request, type RequestOptions } from "node:http";
import { parseStringPromise } from "xml2js";
import { type Gateway, mappingSeconds } from "./gateway.ts";

const connectionType = /^urn:schemas-upnp-org:service:WAN(?:IP|PPP)Connection:[12]$/;
const errors = { conflict: "718", onlyPermanentLeases: "725" };
const triesMax = 5;
const answerCharsMax = 256 * 1024;

type Service = { readonly type: string; readonly url: URL };

/** One gateway for each WAN connection in the description of a device. DSL routers list inactive ones too. */
export async function upnpGateways(
  description: URL,
  ip: string,
  signal: AbortSignal,
): Promise<Gateway[]> {
  const root = await fetchXml(description, { signal });
  const base = textOf(root, "URLBase") || description.href;
  return elementsOf(root, "service").flatMap((service) => {
    const type = textOf(service, "serviceType");
    const url = URL.parse(textOf(service, "controlURL"), base);
    const isUsable = connectionType.test(type) && url?.hostname === description.hostname;
    return isUsable ? gatewayOf({ type, url }, ip) : [];
  });
}

function gatewayOf(service: Service, ip: string): Gateway {
  const opened = new Set<number>();
  const keyOf = (port: number) => ({
    NewRemoteHost: "",
    NewExternalPort: port,
    NewProtocol: "TCP",
  });
  return {
    async map(port, signal) {
      const address = await call(service, "GetExternalIPAddress", {}, signal);
      const externalHost = textOf(address, "NewExternalIPAddress");
      const mapping = {
        ...keyOf(port),
        NewInternalPort: port,
        NewInternalClient: ip,
        NewEnabled: 1,
        NewPortMappingDescription: "coterie",
        NewLeaseDuration: mappingSeconds,
      };
      for (let tries = 1; ; tries++) {
        const error = textOf(await call(service, "AddPortMapping", mapping, signal), "errorCode");
        if (error === "") break;
        if (tries === triesMax || !Object.values(errors).includes(error)) {
          throw new Error(`the router refused with UPnP error ${error}`);
        }
        if (error === errors.conflict) mapping.NewExternalPort++;
        else mapping.NewLeaseDuration = 0;
      }
      opened.add(mapping.NewExternalPort);
      return { externalHost, externalPort: mapping.NewExternalPort };
    },
    async stop(signal) {
      for (const port of opened) await call(service, "DeletePortMapping", keyOf(port), signal);
    },
  };
}

function call(
  { type, url }: Service,
  action: string,
  values: Readonly<Record<string, string | number>>,
  signal: AbortSignal,
): Promise<unknown> {
  const fields = Object.entries(values).map(([name, value]) => `<${name}>${value}</${name}>`);
  const body = `<?xml version="1.0"?>
<s:Envelope xmlns:s="http://schemas.xmlsoap.org/soap/envelope/" s:encodingStyle="http://schemas.xmlsoap.org/soap/encoding/">
<s:Body><u:${action} xmlns:u="${type}">${fields.join("")}</u:${action}></s:Body></s:Envelope>`;
  const headers = {
    "Content-Type": 'text/xml; charset="utf-8"',
    SOAPAction: `"${type}#${action}"`,
  };
  return fetchXml(url, { method: "POST", headers, signal }, body);
}

/** Also resolves for a SOAP fault, which has status 500. */
async function fetchXml(url: URL, options: RequestOptions, body?: string): Promise<unknown> {
  const sent = request(url, { ...options, agent: false }).end(body);
  sent.on("error", () => undefined); // `once` or the response throws it
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  let text = "";
  for await (const chunk of response.setEncoding("utf8")) {
    text += chunk;
    if (text.length > answerCharsMax) throw new Error("the router's answer is too long");
  }
  const tagNameProcessors = [(name: string): string => name.replace(/^.*:/, "")];
  const root: unknown = await parseStringPromise(text, { ignoreAttrs: true, tagNameProcessors });
  if (response.statusCode === 200 || textOf(root, "errorCode") !== "") return root;
  throw new Error(`the router answered with status ${response.statusCode}`);
}

/** All descendants with this name. */
function elementsOf(node: unknown, name: string): unknown[] {
  if (typeof node !== "object" || node === null) return [];
  return Object.entries(node).flatMap(([key, child]) =>
    key === name ? child : elementsOf(child, name),
  );
}

function textOf(node: unknown, name: string): string {
  const [first] = elementsOf(node, name);
  return typeof first === "string" ? first.trim() : "";
}
