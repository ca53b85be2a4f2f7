type RefreshingDht = { readonly routingTableRefresh: { refreshTable(): void } };

/**
 * kad-dht runs a lookup for each bucket every five minutes, and has no option against it. Only peers that connect enter the routing
 * table, and these lookups may not dial, so they would query every neighbour for nothing.
 */
export function skipTableRefresh(dht: object): void {
  (dht as RefreshingDht).routingTableRefresh.refreshTable = () => undefined;
}
