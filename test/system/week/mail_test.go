//go:build week

package week

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

// mailServer has the HTTP API of a mail provider. It delivers one mail for each idempotency key. Even on a good day it
// refuses some requests, and loses the answers to others.
type mailServer struct {
	mu        sync.Mutex
	chance    *rand.Rand
	fault     func(mail) (status int) // 0 leaves the answer to the server
	reactions map[[2]string]*reaction // by address and subject
	keys      map[string]bool
	delivered []mail
}

// reaction is what a customer does when the shop first tries to send them a certain mail.
type reaction struct {
	once sync.Once
	do   func()
}

func newMailServer(chance *rand.Rand) *mailServer {
	return &mailServer{chance: chance, reactions: map[[2]string]*reaction{}, keys: map[string]bool{}}
}

func (s *mailServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m := mail{arrived: time.Now()}
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable) // its sender was killed
		return
	}
	s.mu.Lock()
	fault, reaction, luck := s.fault, s.reactions[[2]string{m.To, m.Subject}], s.chance.IntN(40)
	s.mu.Unlock()
	if reaction != nil {
		reaction.once.Do(reaction.do)
	}
	if fault != nil {
		if status := fault(m); status != 0 {
			w.WriteHeader(status)
			return
		}
	}
	if luck != 0 {
		s.deliver(r.Header.Get("Idempotency-Key"), m)
	}
	if luck <= 1 {
		w.WriteHeader(http.StatusBadGateway)
	}
}

func (s *mailServer) deliver(key string, m mail) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key == "" || !s.keys[key] {
		s.keys[key], s.delivered = true, append(s.delivered, m)
	}
}

// onMail calls do while the shop waits for the answer to a mail. A customer who acts then cannot cross the next mail of
// their drip on its way, so the judge needs no tolerance in time.
func (s *mailServer) onMail(to, subject string, do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reactions[[2]string{to, subject}] = &reaction{do: do}
}

// setFault lets a function refuse or delay mails. Nil mends the server.
func (s *mailServer) setFault(fault func(mail) (status int)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = fault
}

func (s *mailServer) mails() []mail {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.delivered)
}

// count returns how many of the delivered mails match.
func (s *mailServer) count(match func(mail) bool) int {
	return len(slices.DeleteFunc(s.mails(), func(m mail) bool { return !match(m) }))
}

func (s *mailServer) has(to, subject string) bool {
	return s.count(func(m mail) bool { return m.To == to && m.Subject == subject }) > 0
}
