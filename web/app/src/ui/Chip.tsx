import type { ReactElement } from "react";
import { useText } from "../text";
import { Button, Name } from "./parts";

/** A filter that a link has set, with the button that clears it. */
export function Chip({ label, clear }: { label: string; clear: () => void }): ReactElement {
	const t = useText();
	return (
		<span className="chip">
			<Name>{label}</Name>
			<Button slim look="plain" icon="close" aria-label={`${t.common.clear}: ${label}`} onClick={clear} />
		</span>
	);
}
