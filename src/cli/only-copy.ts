/** `kv put --copies 1` asks for a second copy, whereas shares and namespaces count their first one too. */
export const onlyCopyNote = "--copies 1 counts the first copy, so there will be no second";
