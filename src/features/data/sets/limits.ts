export const setLimits = { elementsPerRequestMax: 1_000 } as const;
