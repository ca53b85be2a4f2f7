/** Makes sure that no part of a route's input is dropped in silence. Runs in browsers too. */
import { suggest } from "../../core/suggest.ts";
import type { RouteName } from "../route.ts";
import { unknownOptions, warnOfOption } from "./check-options.ts";
import { inputOptions, promisedOptions } from "./option-table.ts";
import type { RawInput, UntypedClient } from "./request.ts";
import { type PutOptions, writeInputOf } from "./write-options.ts";

type Input = RawInput & PutOptions & { readonly dryRun?: unknown };

export function withCheckedInput(client: UntypedClient): UntypedClient {
  return {
    request: (name, input) => client.request(name, checkInput(name, input)),
    requestBytes: (name, input) => client.requestBytes(name, checkInput(name, input)),
    stream: (name, input) => client.stream(name, checkInput(name, input)),
    streamBytes: (name, input) => client.streamBytes(name, checkInput(name, input)),
  };
}

/** Moves the route's `promisedOptions` into `query`, and warns of whatever else has no effect. */
function checkInput(route: RouteName, given: Input | undefined): RawInput {
  const input = given ?? {};
  const promised = promisedOptions[route] ?? [];
  const parameters: string[] = route.match(/(?<=\{)\w+/g) ?? [];
  const known = [...parameters, ...inputOptions, ...promised];
  for (const option of unknownOptions(input, known)) {
    if (option === "ttlMs") continue; // `toRequest` refuses it.
    const meant = suggest(option, known);
    const advice = meant ? `did you mean "${meant}"?` : "a route's own options go in query or json";
    warnOfOption(route, option, advice);
  }
  const moved = promised.filter((option) => input[option] !== undefined);
  if (moved.length === 0) return input;
  const { copies, ttlMs, dryRun, ...rest } = input;
  const { query, ...call } = writeInputOf({
    ...rest,
    // Zero copies ask for nothing, and the daemon would refuse them.
    copies: (moved.includes("copies") && copies) || undefined,
    ttlMs: moved.includes("ttlMs") ? ttlMs : undefined,
  });
  return {
    ...call,
    ...(!moved.includes("ttlMs") && { ttlMs }),
    query: {
      ...rest.query,
      ...query,
      ...(moved.includes("dryRun") && !!dryRun && { dryRun: true }),
    },
  };
}
