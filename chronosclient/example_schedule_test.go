package chronosclient_test

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos/chronosclient"
)

type Digest struct{ Topic string }

const scheduleOfAnn = `{"group": "customer/ann", "schedule": "CRON_TZ=Europe/Berlin 0 9 * * MON", "next_due": "2027-01-04T08:00:00Z", "payload": "{\"Topic\":\"tea\"}"}`

func ExampleClient_Schedule() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	next, err := c.Schedule(ctx, "digest", "customer/ann", "CRON_TZ=Europe/Berlin 0 9 * * MON", []byte(`{"Topic":"tea"}`))
	fmt.Println(next, err)
	// Output: 2027-01-04 08:00:00 +0000 UTC <nil>
}

func ExampleClient_ScheduleAll() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	changed, err := c.ScheduleAll(ctx, "digest", []chronosclient.GroupSchedule[[]byte]{
		{Group: "customer/ann", Schedule: "0 9 * * MON", Payload: []byte(`{"Topic":"tea"}`)},
	})
	fmt.Println(changed, err)
	// Output: 1 <nil>
}

func ExampleClient_Unschedule() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	fmt.Println(c.Unschedule(ctx, "digest", "customer/ann"))
	// Output: <nil>
}

func ExampleClient_ScheduleOf() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	g, err := c.ScheduleOf(ctx, "digest", "customer/ann")
	if err == nil && !g.PayloadHidden {
		fmt.Println(string(g.Payload))
	}
	// Output: {"Topic":"tea"}
}

func ExampleClient_Schedules() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	for g, err := range c.Schedules(ctx, "digest", "") {
		fmt.Println(g.Group, g.NextDue.Weekday(), err)
	}
	// Output: customer/ann Monday <nil>
}

func ExampleTypedJob_Schedule() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	next, err := digest.Schedule(ctx, "customer/ann", "CRON_TZ=Europe/Berlin 0 9 * * MON", Digest{Topic: "tea"})
	fmt.Println(next, err)
	// Output: 2027-01-04 08:00:00 +0000 UTC <nil>
}

func ExampleTypedJob_ScheduleAll() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	changed, err := digest.ScheduleAll(ctx, []chronosclient.GroupSchedule[Digest]{
		{Group: "customer/ann", Schedule: "0 9 * * MON", Payload: Digest{Topic: "tea"}},
	})
	fmt.Println(changed, err)
	// Output: 1 <nil>
}

func ExampleTypedJob_Unschedule() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	fmt.Println(digest.Unschedule(ctx, "customer/ann"))
	// Output: <nil>
}

func ExampleTypedJob_ScheduleOf() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	g, err := digest.ScheduleOf(ctx, "customer/ann")
	if err == nil && !g.PayloadHidden {
		fmt.Println(g.Payload.Topic)
	}
	// Output: tea
}

func ExampleTypedJob_Schedules() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	for g, err := range digest.Schedules(ctx, "") {
		fmt.Println(g.Group, g.NextDue.Weekday(), err)
	}
	// Output: customer/ann Monday <nil>
}

func ExampleClient_EndGroup() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	fmt.Println(c.EndGroup(ctx, "digest", "customer/ann"))
	// Output: <nil>
}

func ExampleTypedJob_EndGroup() {
	c, stop := connect()
	defer stop()
	ctx := context.Background()
	digest := chronosclient.For[Digest](c, "digest")
	fmt.Println(digest.EndGroup(ctx, "customer/ann"))
	// Output: <nil>
}
