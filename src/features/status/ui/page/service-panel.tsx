import type { JSX } from "preact";
import { plural } from "../../../../cli/format.ts";
import type { ServiceView } from "../messages.ts";
import { Section } from "./parts.tsx";

export function ServicePanel({
  services,
}: {
  readonly services: readonly ServiceView[];
}): JSX.Element {
  return (
    <Section title="Services">
      {services.length === 0 ? (
        <p class="panel">
          No member provides a service yet. Start with <code>coterie service expose --help</code>
        </p>
      ) : (
        <ul class="panel list">
          {services.map(({ name, url, healthy, providers }) => (
            <li key={name}>
              <span>
                {url === null ? name : <a href={url}>{name}</a>}
                <small>
                  {providers === 0 ? "no provider is online" : plural(providers, "provider")}
                </small>
              </span>
              <span class={`status ${healthy === 0 ? "failed" : "alive"}`}>
                {healthy === 0 ? "down" : healthy === providers ? "up" : `${healthy} up`}
              </span>
            </li>
          ))}
        </ul>
      )}
    </Section>
  );
}
