package broker

import (
	"fmt"
	"log/slog"

	"github.com/pion/logging"
)

// pionLogFactory connects pion, the WebRTC library, to slog. Its warnings and errors are routine
// when connections come and go, so they are logged at debug level. Lower levels are dropped.
type pionLogFactory struct{ log *slog.Logger }

func (f pionLogFactory) NewLogger(scope string) logging.LeveledLogger {
	return pionLogger{f.log.With("part", "webrtc", "scope", scope)}
}

type pionLogger struct{ log *slog.Logger }

func (pionLogger) Trace(string)          {}
func (pionLogger) Tracef(string, ...any) {}
func (pionLogger) Debug(string)          {}
func (pionLogger) Debugf(string, ...any) {}
func (pionLogger) Info(string)           {}
func (pionLogger) Infof(string, ...any)  {}
func (l pionLogger) Warn(m string)       { l.log.Debug("webrtc warned", "message", m) }
func (l pionLogger) Error(m string)      { l.log.Debug("webrtc erred", "message", m) }

func (l pionLogger) Warnf(f string, a ...any)  { l.Warn(fmt.Sprintf(f, a...)) }
func (l pionLogger) Errorf(f string, a ...any) { l.Error(fmt.Sprintf(f, a...)) }
