import { createClient } from "@connectrpc/connect";
import type { ReactElement } from "react";
import { transport } from "../../api/clients";
import { useRunnable } from "../../api/jobs";
import { usePolled } from "../../api/polled";
import { type PostureCheck, PostureService, PostureState } from "../../gen/posture_pb";
import { useTask } from "../../jobs/Act";
import { Output } from "../../jobs/parts";
import { useJobText } from "../../text/jobs";
import { useSentences } from "../../text/sentences";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { Badge, Button, Card, type Tone } from "../../ui/parts";

const postures = createClient(PostureService, transport);

const order = [PostureState.FAIL, PostureState.UNKNOWN, PostureState.PASS, PostureState.NOT_APPLICABLE];
const tones: Partial<Record<PostureState, Tone>> = { [PostureState.PASS]: "ok", [PostureState.FAIL]: "bad" };

/** How well a machine is secured: its score, the checks that fail, and the others behind a fold. drift is that of its firewall. */
export function Posture({ device, drift }: { device: string; drift: string[] }): ReactElement {
	const w = useJobText().posture;
	const inLanguage = useSentences();
	const got = usePolled(["posture", device], async (call) => (await postures.posture({ selector: [device] }, call)).devices, { every: 30_000 });
	const [dialog, open] = useTask();
	const may = useRunnable()?.has(device);
	const { score, checks = [] } = got.data?.[0] ?? {};
	const sorted = checks.toSorted((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
	const failing = sorted.filter((c) => c.state === PostureState.FAIL);
	const unknown = sorted.filter((c) => c.state === PostureState.UNKNOWN).length;
	const item = (c: PostureCheck): ReactElement => {
		const name = word(w.names, c.id);
		const verb = c.id === "firewall-drift" ? w.accept : w.fix;
		const task = { selector: [device], form: { kind: "posture" as const, names: c.id, name: `${verb}: ${name}` }, note: w.fixes[c.id], complete: true };
		return (
			<li key={c.id}>
				<div>
					<strong>{name}</strong> <Badge tone={tones[c.state]}>{w.states[c.state]}</Badge>
					<span className="sentence dim small">
						<span className="name whole">{(c.hint === "" || c.fixable ? [c.reason] : [c.reason, c.hint]).map(inLanguage).join("; ")}</span>
					</span>
					{c.id === "firewall-drift" && c.state === PostureState.FAIL && drift.length > 0 && <Output text={drift.join("\n")} label={name} />}
				</div>
				{c.fixable && may && (
					<Button slim aria-label={task.form.name} onClick={() => open(task)}>
						{verb}
					</Button>
				)}
			</li>
		);
	};
	return (
		<Card title={w.title} actions={got.data && <strong className="num">{score === undefined ? w.noScore : w.score(score)}</strong>} flush>
			<Answer of={got} rows={2}>
				{() => (
					<div className="stack pad">
						{failing.length > 0 && <ul className="log">{failing.map(item)}</ul>}
						<details className="fold">
							<summary>{w.others(sorted.length - failing.length, unknown)}</summary>
							<ul className="log">{sorted.slice(failing.length).map(item)}</ul>
						</details>
					</div>
				)}
			</Answer>
			{dialog}
		</Card>
	);
}
