export const en = {
	technicians: {
		sub: "The people who work in this mesh.",
		all: "Technicians",
		rights: "Who may do what",
		leftOut: (n: number) => `Not shown: ${n} technician${n === 1 ? "" : "s"} without access to this customer.`,
		key: "Key",
		node: "Machine",
		revokeTitle: (name: string) => `Revoke ${name}?`,
		revokeWhat: "This person loses all access immediately.",
		revokeMachine: (machine: string) => `Also revoke ${machine}, the machine that they work from`,
		machineStays: (machine: string, why: string) => `${machine}, the machine that they work from, stays in the mesh${why}. You can revoke it on its own page.`,
		staysBecause: {
			controller: ", because it is a controller",
			gateway: ", because it is a gateway",
			store: ", because it is a store for backups",
		} as Record<string, string>,
		revoked: (name: string) => `${name} is revoked`,
		keysWhat: "Your technician's key is stored on this machine and used only by its node. The browser never sees it.",
		inviteTechnician: "Invite technician",
		onlyAdminHere: "only admin",
	},
};

export type Words = typeof en;
