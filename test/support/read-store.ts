/** As a plugin, reads the store of its daemon in a timer until that fails, also while the daemon stops. */
import { asBuiltIn } from "./built-in-feature.ts";

const everyMs = 5;

export const feature = asBuiltIn({
  name: "read-store",
  start: ({ clock, store }) => {
    const read = (): void => {
      store.get(Uint8Array.of(0));
      clock.after(everyMs, read);
    };
    read();
    return {};
  },
});
