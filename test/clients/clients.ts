// Calls a service account's node with a client that is generated from its OpenAPI file, and with the official
// MCP client. TestPublicClients in test/system generates api.ts, and runs this.
//
//	node clients.js URL TOKEN DEVICE WARREN STATE
import assert from "node:assert/strict";
import { Client, StreamableHTTPClientTransport, type Transport } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import createClient from "openapi-fetch";
import type { paths } from "./api.js";

const [url = "", token = "", device = "", warren = "", state = ""] = process.argv.slice(2);
const headers = { Authorization: `Bearer ${token}` };

async function useGeneratedClient(): Promise<void> {
	const api = createClient<paths>({ baseUrl: url, headers });
	const names: string[] = [];
	for (let offset: number | undefined = 0; offset !== undefined; ) {
		const from: number = offset;
		const { data } = await api.POST("/warren.fleet.v1.SearchService/Search", { body: { limit: 1, offset: from } });
		assert(data?.hits?.length === 1, `the page at ${from} is ${JSON.stringify(data)}`);
		names.push(data.hits[0]?.record?.name ?? "");
		offset = data.nextOffset ?? undefined;
	}
	assert(names.length > 1 && names.includes(device), `the pages have ${names}`);

	const refused = await api.POST("/warren.desk.v1.DeskService/Write", { body: { kind: "opened", title: "Paper jam", device } });
	assert.equal(refused.error?.code, "permission_denied");
}

/** An assistant finds out what the device is doing, and proposes a job. */
async function useAssistant(transport: Transport, reason: string): Promise<void> {
	const client = new Client({ name: "clients.ts", version: "1" });
	await client.connect(transport);
	const call = async (name: string, args: Record<string, unknown>): Promise<string> => {
		const result = await client.callTool({ name, arguments: args });
		assert(!result.isError, `${name} gives ${JSON.stringify(result)}`);
		return JSON.stringify(result.structuredContent ?? result.content);
	};

	const { tools } = await client.listTools();
	assert.deepEqual(
		tools.filter((tool) => !tool.annotations?.readOnlyHint).map((tool) => tool.name),
		["propose_job"],
	);
	assert.match(await call("search_devices", { query: device }), /INVENTORY_STATE_REPORTED/);
	assert.match(await call("describe_device", { device }), /packages/);
	assert.match(await call("query_metrics", { expressions: [`warren_up{device="${device}"}`] }), /warren_up/);
	assert.match(await call("propose_job", { spec: { selector: [device] }, script: "uptime", reason }), /open/);

	const misspelt = await client.callTool({ name: "propose_job", arguments: { spec: { selector: [device], shedule: {} }, script: "uptime", reason } });
	assert(misspelt.isError, "a misspelt key is taken");
	await client.close();
}

await useGeneratedClient();
await useAssistant(new StreamableHTTPClientTransport(new URL("/mcp", url), { requestInit: { headers } }), "over HTTP");
await useAssistant(new StdioClientTransport({ command: warren, args: ["--state", state, "api", "mcp"] }), "on standard input");
