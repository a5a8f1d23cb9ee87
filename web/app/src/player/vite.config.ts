import { defineConfig } from "vite";

// The player of an exported desktop is one script, which the node copies into the exported page.
export default defineConfig({
	build: {
		outDir: "../../../dist/player",
		emptyOutDir: true,
		target: "es2023",
		rolldownOptions: { input: "src/player/main.ts", output: { entryFileNames: "player.js" } },
	},
});
