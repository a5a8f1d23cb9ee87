import { type ReactElement, useState } from "react";
import { problemOf } from "../../api/fault";
import { useRunnable } from "../../api/jobs";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { scripts } from "../../api/scripts";
import { Editor } from "../../editor/Editor";
import type { LibraryScript } from "../../gen/script_pb";
import { useTask } from "../../jobs/Act";
import { visible } from "../../jobs/answers";
import { Caveats } from "../../jobs/parts";
import { go, href } from "../../lib/router";
import { useStore } from "../../lib/store";
import { System } from "../../scripts/System";
import { useText } from "../../text";
import { Answer } from "../../ui/Answer";
import { Confirm } from "../../ui/Dialog";
import { Facts } from "../../ui/Facts";
import { List } from "../../ui/List";
import { NodeText } from "../../ui/NodeText";
import { Badge, Button, Card, Command, Empty, Name, Note, PageHead, Time } from "../../ui/parts";
import { drafts, fresh, setDraft } from "./draft";
import { Edit, Views } from "./Edit";
import { page } from "./page";
import { useScript, useVersions } from "./queries";
import { useJobText } from "./text";

/** One script: a version of it, by default the newest, or the draft of its next one. */
export function ScriptPage({ name, version }: { name: string; version: string | undefined }): ReactElement {
	const l = useJobText().library;
	const history = useVersions(name);
	const draft = useStore(drafts).get(name);
	const versions = history.data ?? [];
	const newest = versions[0]?.removed ? undefined : versions[0];
	const shown = version === undefined ? newest : versions.find((v) => String(v.version) === version && !v.removed);
	if (draft !== undefined) {
		return <Edit page={name} draft={history.data && !newest ? { ...draft, base: 0 } : draft} newest={newest} />;
	}
	if (shown !== undefined && newest !== undefined) {
		return <Version key={shown.version} script={shown} newest={newest} versions={versions} />;
	}
	if (history.data !== undefined || (history.error !== undefined && problemOf(history.error).kind === "not found")) {
		return <Empty icon={page.icon} title={l.notFound} action={<a href={href("scripts")}>{l.all}</a>} />;
	}
	return (
		<div className="page">
			<PageHead title={<Name>{name}</Name>} />
			<Answer of={history}>{() => null}</Answer>
		</div>
	);
}

function Version({ script, newest, versions }: { script: LibraryScript; newest: LibraryScript; versions: LibraryScript[] }): ReactElement {
	const t = useText();
	const w = useJobText();
	const l = w.library;
	const who = useWhoami().data;
	const mayChange = !script.starter && (who?.admin || who?.technician === newest.author);
	const whole = useScript(script);
	const before = useScript(versions.find((v) => v.version < script.version && !v.removed)).data;
	const [comparing, setComparing] = useState(false);
	const [removing, setRemoving] = useState(false);
	const [dialog, open] = useTask();
	const { name, extension } = script;
	const text = whole.data?.text ?? "";
	const copy = (): void => (setDraft(fresh, { name: "", extension, text, base: 0 }), go(href("scripts", fresh)));
	return (
		<div className="page">
			<PageHead
				title={<Name>{name}</Name>}
				sub={
					<>
						<System script={script} /> <bdi>{script.description}</bdi>
					</>
				}
				actions={
					<>
						{mayChange && (
							<Button icon="trash" onClick={() => setRemoving(true)}>
								{l.remove}
							</Button>
						)}
						<Button icon="copy" disabled={!whole.data} onClick={copy}>
							{l.copy}
						</Button>
						{mayChange && (
							<Button icon="pencil" disabled={!whole.data} onClick={() => setDraft(name, { name, extension, text, base: Number(newest.uniqueRevision) })}>
								{script === newest ? t.edit.open : l.restore}
							</Button>
						)}
						<Button look="main" icon="jobs" disabled={useRunnable()?.size === 0 || script.problem !== ""} onClick={() => open({ form: { kind: "script", library: script } })}>
							{l.run}
						</Button>
					</>
				}
			/>
			<Caveats />
			{script.warning !== "" && (
				<Note tone="warn">
					<NodeText text={script.warning} />
				</Note>
			)}
			{script.problem !== "" && (
				<Note tone="warn">
					<strong>{l.cannotRun}.</strong> <bdi className="sentence">{script.problem}</bdi>
				</Note>
			)}
			{script !== newest && <Note tone="warn">{l.older(String(script.version), String(newest.version))}</Note>}
			{!script.starter && !mayChange && <Note>{l.others(newest.author)}</Note>}
			<div className="script-page">
				<Card title={script.starter ? l.builtIn : <Name>{l.writtenBy(String(script.version), script.author)}</Name>} actions={before && <Views changes={comparing} set={setComparing} />}>
					<Answer of={whole}>
						{() => (
							<div className="script-text">
								<Editor plain label={w.script} text={visible(text)} against={comparing && before ? visible(before.text) : undefined} />
							</div>
						)}
					</Answer>
				</Card>
				<div className="stack">
					<Declared script={script} />
					{!script.starter && <Versions versions={versions} shown={script} />}
				</div>
			</div>
			{dialog}
			<Confirm
				open={removing}
				close={() => setRemoving(false)}
				title={l.removeTitle(name)}
				verb={l.remove}
				danger
				act={async () => {
					await scripts.remove({ name });
					go(href("scripts"));
					await refresh("scripts");
				}}
			>
				<p>{l.removeNote}</p>
			</Confirm>
		</div>
	);
}

/** What the header says. */
function Declared({ script }: { script: LibraryScript }): ReactElement {
	const t = useText();
	const w = useJobText();
	const l = w.library;
	return (
		<>
			<Card title={w.parameters}>
				<div className="stack">
					{script.parameters.length === 0 && <p className="dim">{script.declared ? l.noParameters : l.anyParameters}</p>}
					{script.parameters.map((p) => (
						<div key={p.name}>
							<div className="bar">
								<Name className="mono">{p.name}</Name>
								{p.required && <Badge>{l.required}</Badge>}
								{p.secret && <Badge tone="accent">{w.secret}</Badge>}
							</div>
							<bdi className="dim small script-about">{[p.description, p.choices.join(" | "), p.defaultValue && l.byDefault(visible(p.defaultValue))].filter(Boolean).join(" · ")}</bdi>
						</div>
					))}
					{script.user !== "" && <Facts list={[[t.sessions.user, script.user]]} />}
				</div>
			</Card>
			{script.tests.length > 0 && (
				<Card title={l.tests}>
					<div className="stack">
						<ul>
							{script.tests.map((test, i) => (
								<li key={i}>
									<Name className="whole">{test.name}</Name>
								</li>
							))}
						</ul>
						<Command text={`warren script test ${script.name}${script.starter ? "" : `@${script.version}`} DEVICE`} />
					</div>
				</Card>
			)}
		</>
	);
}

function Versions({ versions, shown }: { versions: LibraryScript[]; shown: LibraryScript }): ReactElement {
	const l = useJobText().library;
	const link = (v: LibraryScript): ReactElement => (
		<a href={v === versions[0] ? href("scripts", v.name) : href("scripts", v.name, String(v.version))} aria-current={v === shown ? "page" : undefined}>
			{l.versionOf(String(v.version))}
		</a>
	);
	return (
		<Card title={l.versions} flush className="versions">
			<List
				rows={versions}
				id={(v) => String(v.version)}
				cells={[
					{ header: l.version, look: "nowrap", cell: (v) => (v.removed ? l.removed : link(v)) },
					{ header: l.author, cell: (v) => <Name>{v.author}</Name> },
					{ header: l.savedAt, cell: (v) => <Time ms={Number(v.time)} /> },
				]}
			/>
		</Card>
	);
}
