import { type ReactElement, useRef, useState } from "react";
import { refresh } from "../../api/polled";
import { reportService } from "../../api/reports";
import type { Branding as Brand } from "../../gen/report_pb";
import { Answer } from "../../ui/Answer";
import { FormDialog } from "../../ui/FormDialog";
import { Button, Card, Name, TextField } from "../../ui/parts";
import { useBranding } from "./queries";
import { useText } from "./text";

/** The controllers' limit. */
const mostBytes = 200 << 10;
const types = ["image/png", "image/jpeg", "image/svg+xml"];

type Look = Pick<Brand, "name" | "logo" | "logoType">;

/** The provider's name and logo, which head every summary. */
export function Branding(): ReactElement {
	const w = useText().reports.branding;
	const branding = useBranding();
	const [editing, setEditing] = useState(false);
	return (
		<Card title={w.title} actions={branding.data && <Button slim onClick={() => setEditing(true)}>{w.change}</Button>}>
			<Answer of={branding}>{(look) => <Preview look={look} />}</Answer>
			{editing && branding.data && <BrandingDialog inForce={branding.data} close={() => setEditing(false)} />}
		</Card>
	);
}

/** The address is a data URL, since an SVG file under a blob URL would have the console's origin. */
function Preview({ look, broken }: { look: Look; broken?: () => void }): ReactElement {
	const w = useText().reports.branding;
	const source = `data:${look.logoType};base64,${btoa(Array.from(look.logo, (byte) => String.fromCharCode(byte)).join(""))}`;
	return (
		<div className="bar">
			{look.logo.length > 0 && types.includes(look.logoType) && (
				<img src={source} alt={w.logo} onError={broken} style={{ height: 56, maxWidth: "60%", objectFit: "contain", background: "#fff", padding: 4 }} />
			)}
			{look.name === "" ? <span className="dim">{w.meshName}</span> : <Name className="whole">{look.name}</Name>}
		</div>
	);
}

function BrandingDialog({ inForce, close }: { inForce: Brand; close: () => void }): ReactElement {
	const t = useText();
	const w = t.reports.branding;
	const input = useRef<HTMLInputElement>(null);
	const [before] = useState(inForce);
	const [look, setLook] = useState<Look>(before);
	const [refusal, setRefusal] = useState("");
	const refuse = (why: string): void => {
		setRefusal(why);
		setLook((now) => ({ ...before, name: now.name }));
	};
	const choose = async (file: File | undefined): Promise<void> => {
		if (file === undefined) {
			return;
		}
		const bytes = file.size <= mostBytes && types.includes(file.type) ? await file.arrayBuffer().catch(() => undefined) : undefined;
		if (!bytes?.byteLength) {
			return refuse(file.size > mostBytes ? w.tooLarge : w.noImage);
		}
		setRefusal("");
		setLook((now) => ({ name: now.name, logo: new Uint8Array(bytes), logoType: file.type }));
	};
	const submit = (): Promise<void> => reportService.putBranding({ name: look.name.trim(), logo: look.logo, revision: before.revision }).then(() => refresh("branding"));
	return (
		<FormDialog title={w.title} verb={t.edit.sign} close={close} submit={submit}>
			<TextField label={w.name} value={look.name} set={(name) => setLook({ ...look, name })} maxLength={100} autoFocus />
			<div className="bar">
				<input ref={input} type="file" accept={types.join()} hidden onChange={({ target }) => void choose(target.files?.[0]).then(() => (target.value = ""))} />
				<Button slim icon="upload" onClick={() => input.current?.click()}>
					{w.choose}
				</Button>
				{look.logo.length > 0 && (
					<Button slim icon="trash" onClick={() => setLook({ ...look, logo: new Uint8Array() })}>
						{w.remove}
					</Button>
				)}
			</div>
			<p role="status" className={refusal === "" ? "dim small" : undefined}>
				{refusal || w.limits}
			</p>
			<p>{w.preview}</p>
			<Preview look={look} broken={() => refuse(w.noImage)} />
		</FormDialog>
	);
}
