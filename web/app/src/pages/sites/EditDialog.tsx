import type { MessageInitShape } from "@bufbuild/protobuf";
import { type ReactElement, type ReactNode, useEffect, useId, useRef, useState } from "react";
import { api } from "../../api/clients";
import { refreshSites } from "../../api/sites";
import type { EditSiteRequestSchema, EditSiteResponse, Site } from "../../gen/site_pb";
import { useAct } from "../../lib/act";
import { accessLines } from "../../site/model";
import { Dialog } from "../../ui/Dialog";
import { Button, Fault, Note } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** Signs a change to a site, after showing who gains or loses access by it. */
export function EditDialog(props: {
	site: Site;
	title: string;
	edit: MessageInitShape<typeof EditSiteRequestSchema>["edit"];
	/** The verb of a removal, which has no fields and so is previewed at once. */
	removal?: string;
	saved?: (site: Site) => void;
	close: () => void;
	children: ReactNode;
}): ReactElement {
	const t = useText();
	const form = useId();
	const answer = useRef<HTMLDivElement>(null);
	const { busy, error, run } = useAct();
	const request = { site: props.site.label, edit: props.edit };
	const key = JSON.stringify(request);
	const [preview, setPreview] = useState<{ key: string; effect: EditSiteResponse }>();
	const effect = preview?.key === key ? preview.effect : undefined;
	const review = async (): Promise<void> => setPreview({ key, effect: await api.sites.edit({ ...request, dryRun: true }) });
	const sign = async (): Promise<void> => {
		const { site = props.site } = await api.sites.edit({ ...request, shown: effect?.shown }).catch((e: unknown) => {
			setPreview(undefined); // the site may have changed, so the edit is reviewed again
			throw e;
		});
		props.saved?.(site);
		refreshSites();
		say(t.sites.saved(site.name));
		props.close();
	};
	useEffect(() => {
		if (props.removal !== undefined) {
			void run(review);
		}
	}, []); // once, when it opens
	useEffect(() => {
		if (effect ?? error) {
			answer.current?.scrollIntoView({ block: "nearest" });
		}
	}, [effect, error]);
	return (
		<Dialog
			open
			close={props.close}
			title={props.title}
			footer={
				<>
					<Button onClick={props.close}>{t.common.cancel}</Button>
					<Button look={props.removal ? "danger-main" : "main"} type="submit" form={form} disabled={busy || effect?.changed === false}>
						{props.removal ?? (effect ? t.edit.sign : t.edit.review)}
					</Button>
				</>
			}
		>
			<form id={form} className="stack" onSubmit={(e) => (e.preventDefault(), void run(effect ? sign : review))}>
				{props.children}
				<div className="stack" aria-live="polite" ref={answer}>
					{effect && <Effect effect={effect} />}
					{error !== null && <Fault error={error} />}
				</div>
			</form>
		</Dialog>
	);
}

const linesShown = 12;

function Effect({ effect: e }: { effect: EditSiteResponse }): ReactElement {
	const t = useText();
	const lines = accessLines(e.accessChanges, t);
	if (!e.changed) {
		return <Note>{t.sites.unchanged}</Note>;
	}
	return (
		<>
			{e.replaces && <Note tone="warn">{t.sites.replaces}</Note>}
			{e.unroutedHosts.length > 0 && (
				<Note tone="warn">
					<bdi>{t.sites.unrouted(e.unroutedHosts.join(", "))}</bdi>
				</Note>
			)}
			{lines.length === 0 ? (
				<Note tone="ok">{t.edit.sameAccess}</Note>
			) : (
				<Note tone="warn">
					<strong>{t.edit.access}</strong>
					<ul>
						{lines.slice(0, linesShown).map((a) => (
							<li key={a}>
								<bdi>{a}</bdi>
							</li>
						))}
						{lines.length > linesShown && <li>{t.edit.more(lines.length - linesShown)}</li>}
					</ul>
				</Note>
			)}
		</>
	);
}
