package embedded

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
)

// relayLog copies the program's log, JSON lines, into the node's until it ends.
// Where the last line is an error, it returns that.
func relayLog(ctx context.Context, from io.Reader, log *slog.Logger) (last string) {
	for lines := bufio.NewReader(from); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return last
		}
		last = ""
		var fields map[string]any
		var level slog.Level
		if json.Unmarshal(line, &fields) != nil || level.UnmarshalText(fmt.Append(nil, fields[slog.LevelKey])) != nil {
			log.Error("an embedded program printed a line", "line", string(line[:len(line)-1]))
			continue
		}
		var attrs []slog.Attr
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			if key != slog.LevelKey && key != slog.MessageKey && key != slog.TimeKey {
				attrs = append(attrs, slog.Any(key, fields[key]))
			}
		}
		log.LogAttrs(ctx, level, fmt.Sprint(fields[slog.MessageKey]), attrs...) //nolint:sloglint // constant in the program
		if level >= slog.LevelError {
			last, _ = fields["err"].(string)
		}
	}
}
