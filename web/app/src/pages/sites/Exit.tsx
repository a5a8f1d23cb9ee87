import { type ReactElement, useState } from "react";
import type { Site } from "../../gen/site_pb";
import { words } from "../../lib/edit";
import { EditButton, Tags } from "../../site/parts";
import { Card, Command, TextField } from "../../ui/parts";
import { EditDialog } from "./EditDialog";
import { useText } from "./text";

export function Exit({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.exit;
	const [turning, setTurning] = useState<"on" | "off">();
	const [name, setName] = useState("");
	const [tags, setTags] = useState("");
	const close = (): void => setTurning(undefined);
	const { exit } = site;
	return (
		<Card title={w.title} actions={<EditButton onClick={() => setTurning(exit ? "off" : "on")}>{exit ? w.turnOff : w.turnOn}</EditButton>}>
			{exit ? (
				<div className="stack">
					<p>
						{w.on(exit.name)} <Tags tags={exit.tags} />
					</p>
					<Command text={`warren gateway exit use ${site.label}`} />
				</div>
			) : (
				<p className="dim">{w.off}</p>
			)}
			{turning === "on" && (
				<EditDialog site={site} title={w.onTitle} edit={{ case: "enableExit", value: { name: name.trim(), tags: words(tags) } }} close={close}>
					<p>{w.onWhat}</p>
					<div className="two">
						<TextField label={t.sites.policyName} placeholder={`${site.label}-exit`} value={name} set={setName} autoFocus />
						<TextField label={t.common.tags} value={tags} set={setTags} />
					</div>
				</EditDialog>
			)}
			{turning === "off" && (
				<EditDialog site={site} title={w.offTitle} edit={{ case: "disableExit", value: true }} removal={w.turnOff} close={close}>
					<p>{w.offWhat}</p>
				</EditDialog>
			)}
		</Card>
	);
}
