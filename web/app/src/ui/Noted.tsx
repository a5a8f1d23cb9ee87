import type { ReactElement } from "react";
import type { OffboardingItem } from "../gen/offboarding_pb";
import { useOffboardText } from "../text/offboard";
import { Name, Note } from "./parts";

/** What an offboarding or a hand-over leaves, each with its reason. */
export function Noted({ title, items }: { title: string; items: OffboardingItem[] }): ReactElement | null {
	const w = useOffboardText();
	return items.length === 0 ? null : (
		<Note tone="warn">
			<strong>{title}</strong>
			{items.map((it, i) => (
				<div key={i}>
					{w.kinds[it.kind]}: <Name className="whole">{it.name}</Name>. <bdi>{it.error || w.notes[it.note]}</bdi> {["kept", "managed", "assigned"].includes(it.note) && <Name className="whole">{it.detail}</Name>}
				</div>
			))}
		</Note>
	);
}
