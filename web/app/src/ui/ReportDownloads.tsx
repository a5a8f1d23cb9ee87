import type { ReactElement } from "react";
import { useAct } from "../lib/act";
import { download } from "../lib/download";
import { Button } from "./parts";
import { complain } from "./toast";

interface Props {
	/** The buttons' labels. */
	words: { print: string; sheet: string };
	render: (format: "html" | "csv") => Promise<{ rendered?: { filename: string; content: Uint8Array } | undefined }>;
}

/** The buttons that save a report from the register, as a page to print and as a spreadsheet. */
export function ReportDownloads({ words, render }: Props): ReactElement {
	const { busy, run } = useAct();
	const save = async (format: "html" | "csv"): Promise<void> => {
		const { rendered } = await render(format);
		if (rendered) {
			download(rendered.filename, rendered.content);
		}
	};
	const button = (format: "html" | "csv", label: string): ReactElement => (
		<Button icon="save" disabled={busy} onClick={() => void run(() => save(format).catch(complain))}>
			{label}
		</Button>
	);
	return (
		<>
			{button("html", words.print)}
			{button("csv", words.sheet)}
		</>
	);
}
