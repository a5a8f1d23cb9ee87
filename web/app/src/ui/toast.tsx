import { type ReactElement, useEffect } from "react";
import { type Problem, problemOf } from "../api/fault";
import { refreshAfter } from "../lib/act";
import { createStore, useStore } from "../lib/store";
import { useText } from "../text";
import { Icon } from "./Icon";
import { Button, ErrorText } from "./parts";

interface Told {
	id: number;
	text: string;
	problem?: Problem;
	offer?: Offer | undefined;
}

/** Something that can be done about what was said, as long as it shows. */
interface Offer {
	word: string;
	act: () => Promise<unknown>;
}

const told = createStore<Told[]>([]);
let count = 0;

function tell(t: Omit<Told, "id">): void {
	told.set([...told.get().slice(-3), { ...t, id: ++count }]);
}

function forget(id: number): void {
	told.set(told.get().filter((t) => t.id !== id));
}

export function say(text: string, offer?: Offer): void {
	tell({ text, offer });
}

export function complain(e: unknown): void {
	const problem = problemOf(e);
	tell({ text: "", problem });
	refreshAfter(e);
}

export function Toasts(): ReactElement {
	return (
		<div className="toasts" role="status" aria-live="polite">
			{useStore(told).map((t) => (
				<Toast key={t.id} told={t} />
			))}
		</div>
	);
}

function Toast({ told: t }: { told: Told }): ReactElement {
	const text = useText();
	const p = t.problem;
	const bad = p !== undefined;
	const long = bad || t.offer !== undefined;
	useEffect(() => {
		const timer = setTimeout(() => forget(t.id), long ? 15_000 : 5000);
		return () => clearTimeout(timer);
	}, [t.id, long]);
	return (
		<div className={`toast ${bad ? "bad" : ""}`}>
			<Icon name={bad ? "warn" : "check"} />
			<div>{bad ? <ErrorText problem={p} /> : <bdi>{t.text}</bdi>}</div>
			{t.offer !== undefined && (
				<Button
					slim
					onClick={() => {
						forget(t.id);
						void t.offer?.act().catch(complain);
					}}
				>
					{t.offer.word}
				</Button>
			)}
			<Button look="plain" slim icon="close" aria-label={text.common.close} onClick={() => forget(t.id)} />
		</div>
	);
}
