export const en = {
	mesh: {
		title: "Mesh",
		controllers: "Controllers",
		leader: "leader",
		voter: "voter",
		noVote: "not a voter yet",
		reachable: "reachable",
		unreachable: "unreachable",
		add: "Make voter",
		remove: "Remove",
		removeTitle: (name: string) => `Remove ${name} from the controllers?`,
		removeWhat: (n: number) => `${n} voter${n === 1 ? " remains" : "s remain"}. The machine stays in the mesh, but cannot become a controller again.`,
		removed: (name: string) => `${name} is no longer a controller`,
		added: (name: string) => `${name} is now a voter`,
		controllersLeftOut: (n: number) => `Not shown: ${n} controller${n === 1 ? " at another customer" : "s at other customers"}.`,
		trust: "Identity",
		meshId: "Mesh ID",
		meshIdNote: "The fingerprint of this mesh. It is the same on all its machines.",
		backups: "Backups",
		backupsWhat: "With a backup you can restore the mesh if all controllers are lost. Create one on a controller and store it somewhere else:",
		recoveryWhat: "The recovery key was created with the mesh. You need it if an admin forgets their passphrase, or to restore a controller without an admin's key. Keep it on paper.",
		one: "While the only controller is down, nothing can be changed. Invite two more.",
		even: "An even number of controllers survives no more failures than one controller fewer.",
		inviteController: "Invite controller",
	},
};

export type Words = typeof en;
