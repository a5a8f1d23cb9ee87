import type { ReactElement } from "react";
import { line } from "../api/watch";
import { useStore } from "../lib/store";
import { useText } from "../text";
import { Button, Empty, Loading } from "./parts";

/** Stands in for code that has not arrived. Browsers remember a failed import until the page is reloaded. */
export function Waiting({ failed }: { failed: boolean }): ReactElement {
	const t = useText();
	const lost = useStore(line) === "lost";
	if (!failed) {
		return <Loading rows={6} />;
	}
	const reload = (
		<Button icon="refresh" disabled={lost} onClick={() => location.reload()}>
			{t.line.reload}
		</Button>
	);
	return (
		<Empty icon="warn" title={t.line.notLoaded} action={reload}>
			{t.line.notLoadedHint}
		</Empty>
	);
}
