import { type ReactElement, useEffect, useRef, useState } from "react";
import { problemOf } from "../../api/fault";
import { recordingService } from "../../api/recordings";
import type { Recording } from "../../gen/recordings_pb";
import { useAct } from "../../lib/act";
import { download } from "../../lib/download";
import { href, useRoute } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { useStore } from "../../lib/store";
import { lasted, whenMs } from "../../lib/time";
import { DesktopStage } from "../../player/desktop";
import { joined, Playback } from "../../player/playback";
import { word } from "../../text/word";
import { Facts } from "../../ui/Facts";
import { Button, Card, Fault, Loading, Name, Note, PageHead } from "../../ui/parts";
import { useRecording } from "./queries";
import { stateOf, toneOf, whoOf } from "./State";
import { TerminalStage } from "./terminal";
import { useText } from "./text";

const speeds = [1, 2, 4, 8];

/** One recording. id may be its session's. */
export default function Player({ id }: { id: string }): ReactElement {
	const w = useText().recordings;
	const { data: recording, error, refetch } = useRecording(id);
	const [altered, setAltered] = useState(false);
	const playable = recording !== undefined && recording.bytes > 0n && !recording.locked;
	return (
		<div className="page">
			<PageHead
				title={recording === undefined ? w.title : <Name className="whole">{w.of(whoOf(recording, w), recording.device)}</Name>}
				sub={<a href={href("recordings")}>{w.back}</a>}
			/>
			<div className="stack">
				{error !== null && <Fault error={error} again={() => void refetch()} />}
				{error === null && recording === undefined && <Loading />}
				{recording !== undefined && <Verdict recording={altered ? { ...recording, state: "altered" } : recording} playable={playable} />}
				{playable && <Replay recording={recording} setAltered={setAltered} />}
				{recording !== undefined && <About recording={recording} playable={playable} />}
			</div>
		</div>
	);
}

function Verdict({ recording, playable }: { recording: Recording; playable: boolean }): ReactElement {
	const w = useText().recordings;
	const unconfirmed = playable && recording.confirmedMillis < recording.millis;
	return (
		<Note tone={toneOf(recording)}>
			{word(w.why, stateOf(recording))} {unconfirmed && w.unconfirmed(lasted(Number(recording.confirmedMillis)))}
			{recording.omittedInput > 0n && <div>{w.omittedInput(Number(recording.omittedInput))}</div>}
		</Note>
	);
}

function Replay({ recording, setAltered }: { recording: Recording; setAltered: (altered: boolean) => void }): ReactElement {
	const w = useText().recordings;
	const at = Number(useRoute().query.get("at")) || 0;
	const host = useRef<HTMLDivElement>(null);
	const [playback, setPlayback] = useState<Playback>();
	const [noVideo, setNoVideo] = useState(false);
	const { id, kind, millis } = recording;
	const label = w.screen;
	useEffect(() => {
		if (host.current === null) {
			return;
		}
		const stage = kind === "desktop" ? new DesktopStage(host.current, label, () => setNoVideo(true)) : new TerminalStage(host.current, label);
		const made = new Playback(Number(millis), (from) => recordingService.read({ id, from }), stage);
		made.seek(at);
		if (at === 0) {
			made.play();
		}
		setPlayback(made);
		// A part's content is checked only when it is read.
		const unfollow = made.progress.subscribe(() => {
			const { error } = made.progress.get();
			if (error !== null && problemOf(error).kind === "conflict") {
				setAltered(true);
			}
		});
		return () => {
			unfollow();
			made.dispose();
		};
	}, [id, kind, millis, at, label, setAltered]);
	return (
		<section className="card replay">
			{playback !== undefined && <Controls playback={playback} length={Number(millis)} />}
			{noVideo && <Note tone="warn">{w.noVideo}</Note>}
			<div className="replay-window" data-kind={kind}>
				<div className="replay-stage" ref={host} />
			</div>
		</section>
	);
}

function Controls({ playback, length }: { playback: Playback; length: number }): ReactElement {
	const w = useText().recordings;
	const { position, playing, seeking, speed, skipsPauses, error } = useStore(playback.progress);
	return (
		<>
			<div className="bar replay-controls" aria-busy={seeking}>
				<Button className="replay-toggle" onClick={() => (playing ? playback.pause() : playback.play())}>
					{playing ? w.pause : w.play}
				</Button>
				<input
					type="range"
					aria-label={w.position}
					aria-valuetext={lasted(position)}
					max={Math.ceil(length / 1000)}
					value={position < length ? Math.floor(position / 1000) : Math.ceil(length / 1000)}
					onChange={(e) => playback.seek(1000 * Number(e.target.value))}
				/>
				<span className="num nowrap">
					{lasted(position)} / {lasted(length)}
				</span>
				<select className="input" aria-label={w.speed} value={speed} onChange={(e) => playback.adjust({ speed: Number(e.target.value) })}>
					{speeds.map((factor) => (
						<option key={factor} value={factor}>
							{factor}×
						</option>
					))}
				</select>
				<label className="check">
					<input type="checkbox" checked={skipsPauses} onChange={(e) => playback.adjust({ skipsPauses: e.target.checked })} />
					{w.skipPauses}
				</label>
			</div>
			{error !== null && <Fault error={error} />}
		</>
	);
}

function About({ recording: r, playable }: { recording: Recording; playable: boolean }): ReactElement {
	const t = useText();
	const w = t.recordings;
	const language = useLanguage();
	const { busy, error, run } = useAct();
	const save = async (): Promise<void> => {
		const pieces: Uint8Array[] = [];
		for await (const { text } of recordingService.export({ id: r.id })) {
			pieces.push(text);
		}
		download(`${r.session.slice(0, 8)}.${r.kind === "desktop" ? "html" : "cast"}`, joined(pieces));
	};
	const actions = playable && (
		<Button icon="save" disabled={busy} onClick={() => void run(save)}>
			{r.kind === "desktop" ? w.savePage : w.save}
		</Button>
	);
	return (
		<Card title={word(w.kinds, r.kind)} actions={actions}>
			{error !== null && <Fault error={error} />}
			<Facts
				list={[
					[w.started, whenMs(Number(r.started), language)],
					[w.user, r.osUser],
					[w.customer, r.customer],
					[t.common.reason, r.reason],
					[w.resumes, r.resumes !== "" && <a href={href("recordings", r.resumes)}>{w.earlier}</a>],
				]}
			/>
		</Card>
	);
}
