import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api } from "../api/clients";
import type { Problem } from "../api/fault";
import { useDevices, useWindows } from "../api/queries";
import type { ListUsersResponse } from "../gen/users_pb";
import { useText } from "../text";
import { Button, Name, TextField, Wrong } from "./parts";

interface Target {
	/** A name or an ID. */
	device: string;
	verb: "shell" | "files";
}

/** The users that the grants allow and the device has. Who is logged in changes, so it is asked each time. */
function useUsers({ device, verb }: Target): ListUsersResponse | undefined {
	const id = useDevices().data?.find((d) => d.online && (d.id === device || d.name === device))?.id;
	return useQuery({
		queryKey: ["users", id, verb],
		queryFn: ({ signal }) => api.users.list({ device: id ?? "", verb }, { signal }),
		enabled: id !== undefined,
		staleTime: 0,
		retry: false,
	}).data;
}

/** A button for each of them. */
function UserChoice({ choose, ...target }: Target & { choose: (user: string) => void }): ReactElement | null {
	const t = useText();
	const offered = useUsers(target);
	const windows = useWindows([target.device]);
	if (offered === undefined || offered.users.length === 0) {
		return null;
	}
	return (
		<>
			<div className="bar user-choice" role="group" aria-label={t.terminal.chooseUser}>
				{offered.users.map((name) => (
					<Button key={name} icon="owner" onClick={() => choose(name)}>
						<Name>{windows && name === "root" ? "root (SYSTEM)" : name}</Name>
					</Button>
				))}
			</div>
			{offered.more && <p className="small dim">{t.terminal.moreUsers}</p>}
		</>
	);
}

/** Asks as whom a session is opened; empty is one's own name. With a verb it also offers the users for that. */
export function UserField(props: { device: string; verb?: Target["verb"]; user: string; set: (user: string) => void; autoFocus?: boolean; required?: boolean }): ReactElement {
	const { device, verb, user, set, autoFocus, required } = props;
	const t = useText();
	const note = useWindows([device]) ? t.terminal.windowsUserNote : t.terminal.userNote;
	return (
		<>
			<TextField label={t.terminal.user} note={required ? undefined : note} required={required} value={user} set={set} autoFocus={autoFocus} autoCapitalize="none" autoCorrect="off" />
			{verb !== undefined && <UserChoice device={device} verb={verb} choose={set} />}
		</>
	);
}

const aboutUser = ["choose-user", "no-grant-user", "no-user", "no-login", "restricted-shell", "not-logged-in", "own-user-only"];

/** Whether a session only waits for a user to be chosen, which is no fault. */
export const asksForUser = (problem: Problem): boolean => problem.said?.code === "choose-user";

/** Says why a session did not open, and offers the users as whom it would. */
export function Refusal({ problem, ...choice }: Target & { problem: Problem; choose: (user: string) => void }): ReactElement {
	const t = useText();
	return (
		<>
			{asksForUser(problem) ? <strong>{t.terminal.chooseUser}</strong> : <Wrong problem={problem} />}
			{aboutUser.includes(problem.said?.code ?? "") && <UserChoice {...choice} />}
		</>
	);
}
