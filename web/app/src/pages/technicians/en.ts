export const en = {
	technicians: {
		sub: "The people who work in this mesh.",
		all: "Technicians",
		rights: "Who may do what",
		leftOut: (n: number) => `Not shown: ${n} technician${n === 1 ? "" : "s"} without access to this customer.`,
		key: "Key",
		node: "Machine",
		revokeTitle: (name: string) => `Revoke ${name}?`,
		revokeWhat: "This person loses all access immediately. Their machines stay in the mesh.",
		revoked: (name: string) => `${name} is revoked`,
		keysWhat: "Your technician's key is stored on this machine and used only by its node. The browser never sees it.",
		inviteTechnician: "Invite technician",
		onlyAdminHere: "only admin",
	},
};

export type Words = typeof en;
