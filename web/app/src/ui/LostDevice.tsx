import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type ReactElement, useState } from "react";
import { loans } from "../api/loans";
import { refreshRegister } from "../api/register";
import type { LostResponse } from "../gen/loans_pb";
import { useAct } from "../lib/act";
import { useSettled } from "../lib/settled";
import "../styles/loans.css";
import { useText } from "../text";
import { useLostText } from "../text/lost";
import { word } from "../text/word";
import { Dialog } from "./Dialog";
import { Freshness } from "./Freshness";
import { Badge, Button, Fault, Field, Loading, Name, Note, type Tone } from "./parts";

/** Locks, erases and revokes a lost machine, which is named by the ID of its device or its component. It acts only on the plan that it has shown. */
export function LostDevice({ name, onClose }: { name: string; onClose: () => void }): ReactElement {
	const t = useText();
	const w = useLostText();
	const { busy, error, run } = useAct();
	const [typed, setTyped] = useState("");
	const [result, setResult] = useState<LostResponse>();
	const settled = useSettled(typed);
	const erase = settled.split("\n").map((line) => line.trim()).filter(Boolean);
	const plan = useQuery({
		queryKey: ["lost", name, erase],
		queryFn: ({ signal }) => loans.lost({ name, erase, dryRun: true }, { signal }),
		enabled: !busy && result === undefined,
		placeholderData: keepPreviousData,
		retry: false,
		gcTime: 0,
	});
	const shown = result ?? plan.data;
	const ready = plan.isSuccess && !plan.isPlaceholderData && settled === typed;
	const act = async (): Promise<void> => {
		setResult(await loans.lost({ name, erase, device: plan.data?.device ?? "" }));
		await refreshRegister();
	};
	return (
		<Dialog
			open
			sticky={busy || result !== undefined}
			disposable={result !== undefined}
			close={onClose}
			title={w.title}
			footer={
				<>
					<Button onClick={onClose}>{result || busy ? t.common.close : t.common.cancel}</Button>
					{result === undefined && (
						<Button look="danger-main" disabled={busy || !ready} onClick={() => void run(act)}>
							{w.verb}
						</Button>
					)}
				</>
			}
		>
			<div className="stack">
				<Freshness of={shown?.freshness} />
				{shown && (
					<p>
						{shown.device === "" ? <Name>{shown.component?.name ?? ""}</Name> : w.device}{" "}
						{shown.device === "" ? (
							<span className="dim">{w.noDevice}</span>
						) : (
							<>
								<strong>{shown.name}</strong> <span className="mono dim">({shown.device.slice(0, 8)})</span>
							</>
						)}
					</p>
				)}
				{shown?.private && <Note>{w.private}</Note>}
				{result === undefined && (typed !== "" || (shown && shown.device !== "" && !shown.private)) && (
					<Field label={w.folders} note={w.foldersNote}>
						{(id, noteId) => (
							<textarea id={id} aria-describedby={noteId} className="input mono" rows={2} spellCheck={false} disabled={busy} value={typed} onChange={(e) => setTyped(e.target.value)} />
						)}
					</Field>
				)}
				{shown ? <Steps of={shown} /> : plan.error ? <Fault error={plan.error} /> : <Loading rows={3} />}
				{result === undefined && shown?.device && <Note tone="warn">{busy ? w.waiting : w.final}</Note>}
				{result?.steps.some((s) => s.outcome !== "done") && <Note tone="warn">{w.incomplete}</Note>}
				{error !== null && <Fault error={error} />}
			</div>
		</Dialog>
	);
}

const tones: Record<string, Tone> = { planned: "", done: "ok", "not done": "bad", unknown: "warn" };

function Steps({ of }: { of: LostResponse }): ReactElement {
	const w = useLostText();
	return (
		<ol className="lost-steps" aria-live="polite">
			{of.steps.map((s, i) => (
				<li key={i}>
					<div>
						{s.what === "revoke" && of.technician ? w.technician : word(w.steps, s.what)} <bdi className="mono">{s.subject}</bdi>
						<div className="dim small" lang="en">
							<bdi>{s.detail}</bdi>
						</div>
					</div>
					<Badge tone={tones[s.outcome] ?? "warn"}>{word(w.outcomes, s.outcome)}</Badge>
				</li>
			))}
		</ol>
	);
}
