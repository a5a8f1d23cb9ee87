import { s } from "../../text/en.plural";

export const en = {
	invites: {
		title: "Invites",
		sub: "Open an invite link on the new machine, then compare six words to approve it.",
		pending: "Waiting for your approval",
		pendingAdmins: "Waiting for an admin's approval",
		noPending: "No pending requests",
		noPendingHint: "When a machine uses an invite, it appears here with its six words.",
		list: "Invites",
		none: "No invites yet",
		noneHint: "Create one and open it on the machine you want to add.",
		approve: "Approve",
		approveTitle: (name: string) => `Approve ${name}?`,
		approveWhat: "Does the machine show exactly these words?",
		approved: (name: string) => `${name} has joined`,
		rejectTitle: (name: string) => `Reject ${name}?`,
		rejectWhat: "This uses up the invite. To try again, the machine needs a new one.",
		rejected: (name: string) => `${name} was rejected`,
		revoke: "Revoke",
		revokeTitle: "Revoke this invite?",
		revokeWhat: (left: number) => `It could be used ${left} more time${s(left)}. Machines that have already joined stay in the mesh.`,
		revoked: "Invite revoked",
		states: { open: "active", used: "used", expired: "expired", revoked: "revoked" } as Record<string, string>,
		used: (n: number, of: number) => `${n} of ${of} used`,
		by: "Created by",
	},
	offer: {
		title: (name: string) => `Give ${name} access?`,
		what: (name: string) => `${name} has joined, but the policy does not allow them anything yet. You can change this later on the Access page.`,
		tag: "By tag",
		one: "One machine",
		may: (name: string) => `${name} may`,
		give: "Grant access",
		later: "Not now",
		given: (name: string) => `${name} now has access`,
	},
};

export type Words = typeof en;
