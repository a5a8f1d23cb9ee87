/** What makes a machine hot, full or idle, in PromQL. The overview counts by it, and the list of devices filters by it. */
export const usages = {
	hot: { value: "max by (node) (avg_over_time(warren_cpu_used_ratio[15m]))", limit: "> 0.8", first: "topk" },
	full: { value: "max by (node) (warren_disk_used_ratio)", limit: "> 0.8", first: "topk" },
	idle: { value: "max by (node) (avg_over_time(warren_cpu_used_ratio[1h]))", limit: "< 0.05", first: "bottomk" },
};

export type Usage = keyof typeof usages;
export const usageNames = Object.keys(usages) as Usage[];

/** A series for each machine that is past the limit. */
export const pastLimit = (u: Usage): string => `${usages[u].value} ${usages[u].limit}`;
