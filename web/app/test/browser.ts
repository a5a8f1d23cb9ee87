import { vi } from "vitest";

// What modules ask of a browser while they load. Import this before them.
vi.stubGlobal("addEventListener", () => undefined);
vi.stubGlobal("document", { documentElement: { dataset: {} } });
vi.stubGlobal("location", new URL("http://localhost:7780"));
vi.stubGlobal("matchMedia", () => ({ matches: false, addEventListener: () => undefined }));
vi.stubGlobal("navigator", { language: "en" });
vi.stubGlobal("sessionStorage", { getItem: () => null });
