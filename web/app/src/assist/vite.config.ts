import { defineConfig } from "vite";

// The guest's page is built after the console, and into a folder of its own: it is served to
// anybody, and must not load the console's style sheet.
export default defineConfig({
	base: "/assist/",
	build: { outDir: "../../../dist/assist", emptyOutDir: true, modulePreload: false, target: "es2021" },
});
