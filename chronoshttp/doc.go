// Package chronoshttp serves a [chronos.Scheduler] over HTTP: a dashboard, a JSON API with an
// OpenAPI file, and events as they happen. Mount its handler in your own server:
//
//	h, err := chronoshttp.New(chronoshttp.Config{Scheduler: s, Authorize: authorize})
//	if err != nil {
//		return err
//	}
//	mux.Handle("/chronos/", http.StripPrefix("/chronos", h))
//
// Every request is refused until your function [Config].Authorize allows it. The dashboard loads
// nothing from other servers.
//
// The page about [HTTP] has the API, examples of authorization, and how to run behind a proxy.
//
// [HTTP]: https://github.com/chronos-go/chronos/blob/main/docs/http.md
package chronoshttp
