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

// relayLog copies the program's log, which has a JSON object on each line, into the node's log
// until the stream ends. If the last line is logged as an error, it returns that line's "err"
// attribute, and otherwise "".
func relayLog(ctx context.Context, programLog io.Reader, log *slog.Logger) (lastErrText string) {
	for lines := bufio.NewReader(programLog); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return lastErrText
		}

		lastErrText = ""
		var fields map[string]any
		var level slog.Level
		// A line that is not JSON with a log level is logged as it is, as an error.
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
			lastErrText, _ = fields["err"].(string)
		}
	}
}
