import { createDrafts } from "../../lib/drafts";

/** A script that somebody is writing. */
export interface Draft {
	name: string;
	extension: string;
	text: string;
	/** The unique revision that it began from; 0 for a new script. */
	base: number;
	/** Whom it is for, once somebody has chosen that. */
	customer?: string;
}

const isDraft = (d: Partial<Draft> | null): boolean => [d?.name, d?.extension, d?.text].every((v) => typeof v === "string") && typeof d?.base === "number";

/** The page of a new script. No script can have this name. */
export const fresh = "_new";

/** By the name of their page. */
export const [drafts, setDraft] = createDrafts<Draft>("warren.scripts", isDraft);

export const blankDraft: Draft = {
	name: "",
	extension: ".sh",
	base: 0,
	text: `#!/bin/sh
# --- warren
# description: Say hello.
# parameters:
#   WHO: {default: world}
# tests:
#   - {name: greets, stdout: hello world}
# ---
echo "hello $WHO"
`,
};

/** The draft with another extension. A template that nobody has touched follows it. */
export function withExtension(draft: Draft, extension: string): Draft {
	const powershell = blankDraft.text.replace("#!/bin/sh\n", "").replace('echo "hello $WHO"', 'Write-Output "hello $env:WHO"');
	const untouched = [blankDraft.text, powershell].includes(draft.text);
	return { ...draft, extension, text: untouched ? (extension === ".ps1" ? powershell : blankDraft.text) : draft.text };
}
