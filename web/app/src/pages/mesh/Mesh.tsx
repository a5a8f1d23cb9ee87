import { type ReactElement, useState } from "react";
import { cache, useDevices, useStatus, useWhoami } from "../../api/queries";
import type { ListedController } from "../../gen/controllers_pb";
import { useCustomer } from "../../lib/customer";
import { go } from "../../lib/router";
import { Confirm } from "../../ui/Dialog";
import { LeftOut } from "../../ui/LeftOut";
import { List } from "../../ui/List";
import { Await, Badge, Button, Card, Command, Dot, Name, Note, PageHead } from "../../ui/parts";
import { complain, say } from "../../ui/toast";
import { controllersOf } from "./narrow";
import { controllersService, useControllers } from "./queries";
import { useText } from "./text";

export default function Mesh(): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const status = useStatus().data;
	const controllers = useControllers();
	return (
		<div className="page">
			<PageHead title={t.mesh.title} sub={<Name>{who?.mesh ?? ""}</Name>} />
			<Controllers admin={who?.admin ?? false} query={controllers} />
			<div className="halves even">
				<div>
					<Card title={t.mesh.trust}>
						<div className="stack">
							<div className="label">{t.mesh.meshId}</div>
							<Command text={status?.meshId ?? ""} />
							<p className="dim small">{t.mesh.meshIdNote}</p>
						</div>
					</Card>
				</div>
				<div>
					<Card title={t.mesh.backups}>
						<div className="stack">
							<p>{t.mesh.backupsWhat}</p>
							<Command text="warren backup mesh.age" />
							<p className="dim small">{t.mesh.recoveryWhat}</p>
						</div>
					</Card>
				</div>
			</div>
		</div>
	);
}

function Controllers(props: { admin: boolean; query: ReturnType<typeof useControllers> }): ReactElement {
	const t = useText();
	const customer = useCustomer();
	const members = useDevices().data ?? [];
	const [removing, setRemoving] = useState<ListedController>();
	const [adding, setAdding] = useState("");
	const add = async (c: ListedController): Promise<void> => {
		setAdding(c.id);
		try {
			await controllersService.add({ node: c.id });
			say(t.mesh.added(c.name));
		} catch (e) {
			complain(e);
		} finally {
			setAdding("");
			void cache.invalidateQueries({ queryKey: ["controllers"] });
		}
	};
	return (
		<Card
			title={t.mesh.controllers}
			actions={
				props.admin && (
					<Button slim icon="plus" onClick={() => go("#/invites?make=controller")}>
						{t.mesh.inviteController}
					</Button>
				)
			}
			flush
		>
			<Await query={props.query}>
				{(list) => {
					const voters = list.filter((c) => c.voter).length;
					const shown = controllersOf(list, customer, members);
					return (
						<>
							<List
								rows={shown}
								id={(c) => c.id}
								cells={[
									{
										header: t.common.name,
										cell: (c) => (
											<span className="with-dot">
												<Dot tone={c.reachable ? "ok" : "bad"} label={c.reachable ? t.mesh.reachable : t.mesh.unreachable} />
												<Name>{c.name}</Name>
											</span>
										),
									},
									{
										header: t.common.state,
										cell: (c) => (
											<span className="tags">
												{c.leader && <Badge tone="accent">{t.mesh.leader}</Badge>}
												<Badge tone={c.voter ? "ok" : "warn"}>{c.voter ? t.mesh.voter : t.mesh.noVote}</Badge>
												{!c.reachable && <Badge tone="bad">{t.mesh.unreachable}</Badge>}
											</span>
										),
									},
									{ header: t.device.id, hide: "s", look: "mono small dim", cell: (c) => c.id },
									{
										header: t.mesh.remove,
										acts: true,
										cell: (c) =>
											props.admin &&
											(c.voter ? (
												voters > 1 && (
													<Button slim look="danger" onClick={() => setRemoving(c)}>
														{t.mesh.remove}
													</Button>
												)
											) : (
												<Button slim disabled={adding !== ""} onClick={() => void add(c)}>
													{t.mesh.add}
												</Button>
											)),
									},
								]}
							/>
							{voters > 0 && (voters === 1 || voters % 2 === 0) && (
								<div className="pad">
									<Note tone="warn">{voters === 1 ? t.mesh.one : t.mesh.even}</Note>
								</div>
							)}
							<LeftOut n={list.length - shown.length} sentence={t.mesh.controllersLeftOut} />
							{removing && <Remove controller={removing} left={voters - 1} close={() => setRemoving(undefined)} />}
						</>
					);
				}}
			</Await>
		</Card>
	);
}

function Remove(props: { controller: ListedController; left: number; close: () => void }): ReactElement {
	const t = useText();
	return (
		<Confirm
			open
			close={props.close}
			title={t.mesh.removeTitle(props.controller.name)}
			verb={t.mesh.remove}
			danger
			reasoned
			act={async (reason) => {
				await controllersService.remove({ node: props.controller.id, reason });
				say(t.mesh.removed(props.controller.name));
				void cache.invalidateQueries({ queryKey: ["controllers"] });
			}}
		>
			<p>{t.mesh.removeWhat(props.left)}</p>
		</Confirm>
	);
}
