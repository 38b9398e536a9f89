// Package yaml reads job files in YAML. They have the same fields as the JSON files of package
// jobfile.
//
//	jobs:
//	  - id: nightly
//	    schedule: CRON_TZ=Europe/Berlin 30 2 * * *
//	    handler: report
//	    payload_json: {format: pdf}
//	    retry: {max_attempts: 3, initial: 1m}
//	  - id: ping
//	    schedule: "@every 5m" # a text that begins with @ or * needs quotes
//	    webhook:
//	      url: https://example.com/ping
//	      bearer: {env: PING_TOKEN}
//
// Anchors, aliases and << work. Names at the top that begin with x- are ignored, so that you can
// keep shared parts there. In payload_json, yes and on are texts, and so are dates.
// Quote numbers that begin with 0, such as postal codes.
//
// A file is one document, nested up to 100 levels deep. It may have 32 MiB and 2,500,000 parts: names,
// values, commas and comments. That is 160,000 jobs of seven fields, and takes at most 1 GB of memory.
// Write larger files as JSON.
//
// JSON is valid YAML, so Parse also reads what jobfile.Write writes. This is a module of its own,
// so that programs with JSON files do not contain a YAML parser.
package yaml
