import type { Shares } from "../shares.ts";
import { fileLimits } from "../limits.ts";
import type { Share } from "../schemas.ts";
import { SizedCache } from "../sized-cache.ts";
import type { DirectoryCache } from "./directory-index.ts";
import type { Exchange } from "./site.ts";

/** Shares as the gateway serves them. */
export type ShareSites = {
  /** Throws `NOT_FOUND`, or `CONFLICT` for a name with several roots. */
  find(name: string): Share;
  /** See `serveShare`. */
  serve(name: string, exchange: Exchange): Promise<boolean>;
};

/** `shares` throws if the block store could not be opened. */
export function shareSites(shares: () => Shares, sharedAt: (name: string) => number): ShareSites {
  const directories: DirectoryCache = new SizedCache(fileLimits.directoryCacheBytesMax);
  return {
    find: (name) => {
      shares().resolve(name);
      return shares().sharesNamed(name)[0]!;
    },
    serve: async (name, exchange) => {
      const { serveShare } = await import("./site.ts"); // its table of content types is large
      const site = { sharedAt: sharedAt(name), dag: await shares().openPartly(name), directories };
      return serveShare(site, name, exchange);
    },
  };
}
