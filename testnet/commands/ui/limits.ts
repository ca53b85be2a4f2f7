/** How long the page's server waits for a daemon. */
export const answerMsMax = 2_000;
