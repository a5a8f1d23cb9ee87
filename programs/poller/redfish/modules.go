package redfish

import (
	"cmp"
	"context"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/internal/server"
)

// readModules reads the members of a system's Memory or Processors collection. It skips them if
// summary, the system's summary of that collection, gives a health. The schema has deprecated the
// summary's health, but using it saves a request for each module.
func (c *connection) readModules(ctx context.Context, kind string, summary, collection gjson.Result, s *section) {
	if textAt(summary, "Status.Health", "Status.HealthRollup") != "" {
		return
	}

	title := strings.ToUpper(kind[:1]) + kind[1:]
	for _, module := range c.readOptionalCollection(ctx, collection, s) {
		// Skip absent modules whatever their health. OpenBMC reports everything that is not
		// functional as critical, and that may include an empty slot.
		if !strings.EqualFold(textAt(module, "Status.State"), "absent") {
			s.addIfHasStatus(kind, title+" "+cmp.Or(textAt(module, "DeviceLocator", "Socket", "Id"), nameOf(module)), module, "")
		}
	}
}

func (c *connection) readMemoryAndProcessors(ctx context.Context, system gjson.Result, memory, processors *section) {
	c.readModules(ctx, server.Processor, system.Get("ProcessorSummary"), system.Get("Processors"), processors)
	c.readModules(ctx, server.Memory, system.Get("MemorySummary"), system.Get("Memory"), memory)
}
