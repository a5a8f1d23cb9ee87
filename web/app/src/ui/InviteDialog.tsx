import { type ReactElement, useState } from "react";
import { api } from "../api/clients";
import { cache, useWhoami } from "../api/queries";
import { useSites } from "../api/sites";
import type { CreateInviteResponse } from "../gen/local_pb";
import { useAct } from "../lib/act";
import { belongsTo, customerCode, useCustomer } from "../lib/customer";
import { useText } from "../text";
import { useJoiningText } from "../text/joining";
import { CustomerField } from "./CustomerField";
import { Dialog } from "./Dialog";
import { InstallCommands, Link } from "./InstallerLink";
import { InstallLines } from "./InstallLines";
import { Button, Command, Fault, Field, Note, TextField, Time } from "./parts";
import { Qr } from "./Qr";
import { Select } from "./Select";

const roles = ["device", "gateway", "controller", "technician"];

/** The Windows installer asks nothing, so it is offered for managed devices only. */
type Invite = CreateInviteResponse & { installer: boolean };

/** Makes an invite, and shows its link. */
export function InviteDialog({ role, close }: { role: string; close: () => void }): ReactElement {
	const t = useJoiningText();
	const [made, setMade] = useState<Invite>();
	return (
		<Dialog
			open
			close={close}
			disposable={made !== undefined}
			title={made === undefined ? t.invites.make : t.invites.made}
			footer={made && <Button look="main" onClick={close}>{t.invites.done}</Button>}
		>
			<div className="stack">
				{made?.outsideMandate && <Note tone="warn">{t.joining.outsideMandate}</Note>}
				{made === undefined ? <Form role={role} made={setMade} /> : <Made invite={made} />}
			</div>
		</Dialog>
	);
}

export function Made({ invite }: { invite: Invite }): ReactElement {
	const t = useText();
	if (invite.expires === 0n) {
		return <InstallCommands link={invite.link} windows={invite.installer} />;
	}
	// A phone's camera opens nothing else.
	const open = invite.link.startsWith("https:");
	return (
		<div className="stack">
			{invite.installer && <InstallLines link={invite.link} windows />}
			<p>{t.invites.madeWhat}</p>
			<JoinCommand link={invite.link} />
			{invite.installer && (
				<>
					<p>{t.invites.onWindows}</p>
					<Command text={`msiexec /i warren.msi INVITE="${invite.link}"`} link />
				</>
			)}
			<p>{open ? t.invites.orLink : t.invites.orWarren}</p>
			<Link link={invite.link} />
			{open && <Qr text={invite.link} label={t.invites.qr} />}
			<p className="dim small">
				{t.invites.ends} <Time ms={Number(invite.expires) * 1000} />
			</p>
		</div>
	);
}

export function JoinCommand({ link }: { link: string }): ReactElement {
	return <Command text={`warren join '${link}'`} link />;
}

const words = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);

/** A machine that holds a person's or a controller's key starts without a customer, whatever the switch says. */
const holdsKey = (role: string): boolean => role === "technician" || role === "controller";

function Form({ role: first, made }: { role: string; made: (i: Invite) => void }): ReactElement {
	const t = useJoiningText();
	const admin = useWhoami().data?.admin ?? false;
	// Others invite devices that an admin approves.
	const [role, setRole] = useState(admin && roles.includes(first) ? first : "device");
	const [owner, setOwner] = useState(false);
	const [noApproval, setNoApproval] = useState(false);
	const [asAdmin, setAsAdmin] = useState(false);
	const [tags, setTags] = useState("");
	const [site, setSite] = useState("");
	const switched = useCustomer();
	const [customer = holdsKey(role) ? "" : switched, setCustomer] = useState<string>();
	const [wantsLasting, setLasting] = useState(false);
	const [level, setLevel] = useState("screen");
	const [services, setServices] = useState("");
	// The grants that were shown, and the request that they are for.
	const [shown, setShown] = useState<{ request: string; grants: string[] }>();
	const [uses, setUses] = useState(1);
	const [chosenLife, setLife] = useState(3600);
	const { busy, error, run } = useAct();
	const plain = role === "device";
	const ownerDevice = plain && owner;
	const mayLast = (plain && !owner) || role === "gateway";
	const lasting = mayLast && wantsLasting;
	const support = ownerDevice ? level : "";
	const request = {
		role,
		ownerDevice,
		lasting,
		support,
		services: support === "services" ? words(services) : [],
		noApproval: plain && !owner && !lasting && noApproval,
		admin: role === "technician" && asAdmin,
		tags: words(tags),
		site: site.trim(),
		customer: customer.trim(),
		uses,
	};
	const lives = request.noApproval ? { ...t.invites.hours, ...t.joining.longLives } : t.invites.hours;
	const life = chosenLife in lives ? chosenLife : 3600;
	const grants = shown?.request === JSON.stringify(request) ? shown.grants : undefined;
	const chooseRole = (to: string): void => {
		setRole(to);
		if (holdsKey(to) !== holdsKey(role)) {
			setCustomer(undefined);
			setSite(""); // a site can imply its customer
		}
	};
	const make = async (): Promise<void> => {
		const expires = BigInt(life);
		if (request.services.length > 0 && grants === undefined) {
			const dry = await api.invites.create({ ...request, expires, dryRun: true });
			if (dry.grants.length > 0) {
				setShown({ request: JSON.stringify(request), grants: dry.grants });
				return;
			}
		}
		made({ installer: plain && !owner, ...(await api.invites.create({ ...request, expires })) });
		void cache.invalidateQueries({ queryKey: ["invites"] });
	};
	return (
		<form className="stack" onSubmit={(e) => (e.preventDefault(), void run(make))}>
			{admin && (
				<fieldset>
					<legend>{t.invites.role}</legend>
					<div className="radio-row">
						{roles.map((r) => (
							<label key={r}>
								<input type="radio" name="role" value={r} checked={role === r} onChange={() => chooseRole(r)} />
								{t.invites.roles[r]}
							</label>
						))}
					</div>
				</fieldset>
			)}
			{admin && plain && (
				<>
					<Check set={setOwner} on={owner} label={t.invites.ownerDevice} note={t.invites.ownerNote} />
					{!owner && !lasting && (
						<Check set={setNoApproval} on={noApproval} label={t.invites.noApproval} note={t.invites.noApprovalNote} />
					)}
				</>
			)}
			{mayLast && <Check set={setLasting} on={lasting} label={t.joining.lasting} note={t.joining.lastingNote} />}
			{ownerDevice && <Select label={t.joining.support} value={level} set={setLevel} options={Object.entries(t.joining.levels)} />}
			{support === "services" && <TextField label={t.joining.services} note={t.joining.servicesNote} value={services} set={setServices} />}
			{request.services.length > 0 && <MatchingHosts services={request.services} customer={request.customer} />}
			{role === "technician" && <Check set={setAsAdmin} on={asAdmin} label={t.invites.admin} />}
			<TextField label={t.common.tags} note={t.invites.tagsNote} value={tags} set={setTags} />
			<div className="two">
				<CustomerField value={customer} set={setCustomer} free />
				<TextField label={t.common.site} value={site} set={setSite} />
			</div>
			{!lasting && (
				<div className="two">
					<Field label={t.invites.uses}>
						{(id) => (
							<input
								id={id}
								className="input"
								type="number"
								min={1}
								max={1000}
								value={uses}
								onChange={(e) => setUses(Math.max(1, e.target.valueAsNumber || 1))}
							/>
						)}
					</Field>
					<Select label={t.invites.expires} value={String(life)} set={(s) => setLife(Number(s))} options={Object.entries(lives)} />
				</div>
			)}
			{request.noApproval && <Note tone="warn">{life in t.joining.longLives ? t.joining.longLink : t.invites.noApprovalNote}</Note>}
			{grants && (
				<div className="stack" role="status">
					<p>{t.joining.grants}</p>
					{grants.map((grant) => (
						<code key={grant}>{grant}</code>
					))}
				</div>
			)}
			{error !== null && <Fault error={error} />}
			<Button type="submit" look="main" disabled={busy}>
				{grants ? t.joining.sign : t.invites.make}
			</Button>
		</form>
	);
}

/** Lists the hosts that each service without a site stands for. Those of another customer are out of reach. */
function MatchingHosts({ services, customer }: { services: string[]; customer: string }): ReactElement {
	const t = useJoiningText();
	const sites = (useSites().data ?? []).filter((s) => s.customers.every((code) => belongsTo(customerCode(customer), code)));
	const notes = [...new Set(services)].map((service) => {
		const [name] = service.toLowerCase().split(":");
		const hosts = sites.flatMap((s) => s.hosts.filter((h) => h.name === name && h.virtual !== "").map((h) => `${h.name}.${s.label}`));
		return hosts.length > 0 && <Note key={service}>{t.joining.matches(service, hosts.join(", "))}</Note>;
	});
	return <>{notes}</>;
}

function Check(props: { on: boolean; set: (on: boolean) => void; label: string; note?: string }): ReactElement {
	return (
		<label className="check">
			<input type="checkbox" checked={props.on} onChange={(e) => props.set(e.target.checked)} />
			<div>
				{props.label}
				{props.note !== undefined && <div className="dim small">{props.note}</div>}
			</div>
		</label>
	);
}
