export const en = {
	network: {
		title: "Network",
		sub: "How this machine connects to the others. They may connect differently.",
		table: "Table",
		graph: "Graph",
		peers: "Peers",
		empty: "No peers yet",
		emptyHint: "Peers are the machines that the policy lets this one connect to.",
		legendDirect: "direct",
		legendMember: "relayed",
		legendNone: "no connection",
		graphLabel: (n: number) => `Graph of this machine's connections to ${n} peers. The table has the same information as text.`,
		more: (n: number) => `The table shows ${n} more.`,
		via: "Relay",
		rtt: "Latency",
		carries: (n: number) => `relays ${n}`,
	},
};

export type Words = typeof en;
