//go:build !race

package testquick

const raceDetector = false
