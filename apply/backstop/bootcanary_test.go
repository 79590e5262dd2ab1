package backstop

import (
	"errors"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/topology"
)

func TestTheTimeLimitBelongsToTheTemplate(t *testing.T) {
	api := func(err error) event { return func(c *cluster) { c.apiErr = err } }
	volumeOn := func(holder string) event {
		return func(c *cluster) {
			c.group.Role = topology.ControlPlane
			c.volumeHolder = holder
		}
	}
	scaleIn := together(terminate("c"), scale(1))
	another := launch("d", "new")

	for name, tc := range map[string]struct {
		events []event
		// want is the time that counts against the newest instance, in minutes.
		want time.Duration
	}{
		"one instance":                       {[]event{after(10)}, 10},
		"it is recycled":                     {[]event{after(10), terminate("c"), after(1), another, after(4)}, 15},
		"an unrelated commit":                {[]event{after(10), unrelatedCommit, terminate("c"), another}, 10},
		"a node has worked":                  {[]event{after(10), join("c"), terminate("c"), another, after(4)}, 4},
		"a fix starts again":                 {[]event{after(10), commit("newer"), roll, launch("d", "newer"), after(4)}, 4},
		"the group wants no instance":        {[]event{after(2), scaleIn, after(60), another, after(4)}, 6},
		"it has given up a node for one":     {[]event{recordCanary, after(2), scaleIn, after(60)}, 62},
		"the API was down":                   {[]event{api(errors.New("down")), after(60), api(nil), after(4)}, 4},
		"the predecessor has the volume":     {[]event{volumeOn("a"), after(60)}, 0},
		"it has released the volume":         {[]event{volumeOn("a"), after(60), volumeOn("c"), after(4)}, 4},
		"a recycled instance has the volume": {[]event{volumeOn("c"), after(10), terminate("c"), another, after(4)}, 14},
	} {
		t.Run(name, func(t *testing.T) {
			c := play(t, append([]event{roll, terminate("a"), launch("c", "new")}, tc.events...)...)

			newest := c.instances[len(c.instances)-1]
			if got := c.now.Sub(c.in.Statuses[nodes].BootCanary.ReadySince(newest.Launched)); got != tc.want*time.Minute {
				t.Errorf("%s count against %s, want %d minutes", got, newest.ID, tc.want)
			}
		})
	}
}
