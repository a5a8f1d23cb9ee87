package sources

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/fleet/source"
	"warren/node/controller"
	"warren/node/fault"
)

// controllerTimeout is how long each controller has to say whether it supports device sets.
const controllerTimeout = 3 * time.Second

// checkControllers refuses a source with a device set while an older controller would drop its
// polls. A controller that does not answer is no obstacle, since it copies from the others once it
// is upgraded.
func (s *Sources) checkControllers(ctx context.Context, draft *agentlessv1.Source) error {
	if !source.HasDeviceSet(draft) {
		return nil
	}
	ctx, stop := context.WithTimeout(ctx, controllerTimeout)
	defer stop()
	log := s.view.Now().Log
	older := make([]string, len(log.Controllers()))
	var asking sync.WaitGroup
	for i, id := range log.Controllers() {
		asking.Go(func() {
			c := controller.Client(&http.Client{Transport: s.controllers.To(id)}, agentlessv1connect.NewStatusServiceClient)
			if res, err := c.Statuses(ctx, &agentlessv1.StatusesRequest{Name: draft.GetName()}); err == nil && !res.GetMany() {
				d, _ := log.Device(id)
				older[i] = d.Name
			}
		})
	}
	asking.Wait()
	older = slices.DeleteFunc(older, func(name string) bool { return name == "" })
	if len(older) > 0 {
		return fault.New(fault.Unavailable, "the kind %s needs this version of warren on every controller, but %s", draft.GetKind(), fault.RunOlder(older)).Because("early").Try("upgrade %s", older[0])
	}
	return nil
}
