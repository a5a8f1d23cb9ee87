package codec

import "embed"

// built holds the compressed codec helper, or only a placeholder until make build has compiled it.
//
//go:embed all:built/arm64
var built embed.FS

const helperFile = "built/arm64/helper.zst"
