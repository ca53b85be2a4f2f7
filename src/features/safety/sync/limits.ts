/** Keys in one question about versions. The longest ones fit into a call. */
export const versionQuestionsMax = 100;
