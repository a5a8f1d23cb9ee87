package redfish

import (
	"cmp"
	"context"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
)

// readModules reads the members of a system's collection Memory or Processors, unless their summary
// has a health. The schema has deprecated that summary's health, but it saves a request for each
// module.
func (v *visit) readModules(ctx context.Context, kind string, summary, collection gjson.Result, s *section) {
	if text(summary, "Status.Health", "Status.HealthRollup") != "" {
		return
	}
	title := strings.ToUpper(kind[:1]) + kind[1:]
	for _, module := range v.optionalCollection(ctx, collection, s) {
		// OpenBMC calls whatever is not functional critical, which an empty slot may be too.
		if !strings.EqualFold(text(module, "Status.State"), "absent") {
			s.addIfRated(kind, title+" "+cmp.Or(text(module, "DeviceLocator", "Socket", "Id"), nameOf(module)), module, "")
		}
	}
}

func (v *visit) readMemoryAndProcessors(ctx context.Context, system gjson.Result, memory, processors *section) {
	v.readModules(ctx, server.Processor, system.Get("ProcessorSummary"), system.Get("Processors"), processors)
	v.readModules(ctx, server.Memory, system.Get("MemorySummary"), system.Get("Memory"), memory)
}
