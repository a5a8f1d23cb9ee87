export const about = (_kind: string): { help: string; secret?: string } | undefined => undefined;
export const help = (_kind: string, _option: string): string | undefined => undefined;
