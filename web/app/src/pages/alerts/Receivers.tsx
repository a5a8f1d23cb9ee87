import { type ReactElement, type ReactNode, useState } from "react";
import { itemsOf, reaches, routesTo, valuesOf } from "../../alerts/file";
import { ReceiverDialog, RemoveDialog, RouteDialog, SettingsDialog, useRouteWords } from "../../alerts/forms";
import { OwnReceivers, ownerOf, useOwners } from "../../alerts/OwnReceivers";
import { useReceiversFile } from "../../alerts/ReceiversForm";
import { useText } from "../../alerts/text";
import { api } from "../../api/clients";
import { useCustomerNames } from "../../api/customers";
import { useReceivers } from "../../api/fleet";
import { refresh } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import type { ReceiverState } from "../../gen/notify_pb";
import type { ReceiversFile, ReceiversItem } from "../../gen/receivers_pb";
import { useAct } from "../../lib/act";
import { belongsTo, useCustomer } from "../../lib/customer";
import { manages } from "../../lib/manages";
import { Answer } from "../../ui/Answer";
import { List } from "../../ui/List";
import { Badge, Button, Card, Empty, Fault, Name, Time } from "../../ui/parts";
import { say } from "../../ui/toast";

type Form = "receivers" | "routes" | "settings" | "remove";

/** Who is notified, whether the last message got there, and for admins the forms that change it. */
export function Receivers(): ReactElement {
	const t = useText();
	const w = t.told;
	const customer = useCustomer();
	const admin = useWhoami().data?.admin;
	const answer = useReceiversFile();
	const file = answer.data;
	const words = useRouteWords();
	const nameOf = useCustomerNames();
	const owners = useOwners().filter((code) => belongsTo(customer, code));
	const [form, setForm] = useState<{ kind: Form; file: ReceiversFile; item?: ReceiversItem }>();
	const open = (kind: Form, item?: ReceiversItem) => () => file && setForm({ kind, file, item });
	const acts = (item: ReceiversItem | undefined): ReactNode =>
		item && (
			<>
				<Button slim onClick={open(item.section as Form, item)}>
					{w.change}
				</Button>
				<Button slim onClick={open("remove", item)}>
					{w.remove}
				</Button>
			</>
		);
	const concerns = (r: ReceiverState): boolean => {
		if (ownerOf(r.name) !== "") {
			return belongsTo(customer, ownerOf(r.name));
		}
		const routes = routesTo(file, r.name);
		return routes.length === 0 || routes.some((route) => reaches(route, customer));
	};
	const routes = itemsOf(file, "routes").filter((r) => reaches(r, customer));
	const props = form && { file: form.file, item: form.item, customer, close: () => setForm(undefined) };
	return (
		<div className="stack">
			{file && (
				<div className="bar">
					<Button look="main" onClick={open("receivers")}>
						{w.add}
					</Button>
					<Button disabled={itemsOf(file, "receivers").length === 0} onClick={open("routes")}>
						{w.addRoute}
					</Button>
					<Button onClick={open("settings")}>{w.settings}</Button>
				</div>
			)}
			<Card title={w.to} flush>
				<Answer of={useReceivers()}>
					{(receivers) =>
						!receivers.some(concerns) ? (
							<Empty icon="invites" title={t.receivers.none}>
								{t.receivers.noneHint}
							</Empty>
						) : (
							<ul className="todo receivers">
								{receivers.filter(concerns).map((r) => (
									<Item key={r.name} receiver={r}>
										{acts(itemsOf(file, "receivers").find((item) => item.id === r.name))}
									</Item>
								))}
							</ul>
						)
					}
				</Answer>
			</Card>
			{admin && (
				<Card title={w.routes} flush>
					<Answer of={answer} rows={2}>
						{() =>
							routes.length === 0 ? (
								<p className="pad dim">{w.noRoutes}</p>
							) : (
								<List
									rows={routes}
									id={(r) => r.id}
									cells={[
										{ header: w.to, cell: (r) => <Name className="whole">{valuesOf(r.fields.to).join(", ")}</Name> },
										{ header: w.when, cell: (r) => <Name className="whole">{words(r, file)}</Name> },
										{ header: w.change, acts: true, cell: (r) => <span className="row-acts">{acts(r)}</span> },
									]}
								/>
							)
						}
					</Answer>
				</Card>
			)}
			{owners.map((code) => (
				<Card key={code} title={w.own(nameOf(code))}>
					<OwnReceivers customer={code} />
				</Card>
			))}
			{props && form.kind === "receivers" && <ReceiverDialog {...props} />}
			{props && form.kind === "routes" && <RouteDialog {...props} />}
			{props && form.kind === "settings" && <SettingsDialog {...props} />}
			{props?.item && form?.kind === "remove" && <RemoveDialog {...props} item={props.item} />}
		</div>
	);
}

function Item({ receiver: r, children }: { receiver: ReceiverState; children: ReactNode }): ReactElement {
	const t = useText();
	const w = t.receivers;
	const mayTest = manages(useWhoami().data, ownerOf(r.name));
	const { busy, error, run } = useAct();
	const test = async (): Promise<void> => {
		const { receivers } = await api.notify.test({ receiver: r.name });
		if (receivers.every((x) => x.error === "")) {
			say(w.tested(r.name));
		}
		await refresh("receivers");
	};
	return (
		<li className="still">
			<div>
				<p className="bar">
					<strong>
						<Name>{r.name}</Name>
					</strong>
					<Name className="dim">{r.kind}</Name>
					{r.error !== "" ? <Badge tone="bad">{w.failing}</Badge> : r.lastSuccess > 0n ? <Badge tone="ok">{w.working}</Badge> : <Badge>{w.unused}</Badge>}
				</p>
				{r.error !== "" && (
					<p className="small">
						<Name className="whole attention">{r.error}</Name> (<Time ms={Number(r.lastAttempt)} />)
					</p>
				)}
				{r.deadRoutes.map((reason) => (
					<p key={reason} className="small">
						<Badge tone="warn">{t.told.neverMatches}</Badge> <Name className="whole">{reason}</Name>
					</p>
				))}
				{r.lastSuccess > 0n && (
					<p className="dim small">
						{w.delivered} <Time ms={Number(r.lastSuccess)} />
					</p>
				)}
				{error !== null && <Fault error={error} />}
			</div>
			{mayTest && (
				<span className="bar">
					<Button slim disabled={busy} onClick={() => void run(test)}>
						{w.test}
					</Button>
					{children}
				</span>
			)}
		</li>
	);
}
