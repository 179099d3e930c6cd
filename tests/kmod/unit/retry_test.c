// SPDX-License-Identifier: GPL-2.0
/*
 * Retries: random histories of clients, and of servers that refuse, answer late or
 * twice, die and return.  The director here has the module's own decisions, schedulers and
 * table of openings.  Every step is compared with a record of everything that has happened.
 */
#include "sched_world.h"

#include "packet/retry_policy.c"
#include "sched/fallback.c"
#include "table/outage.c"

enum {
	SERVERS = 5, CLIENTS = 6, PACKETS = 256,
	LENGTH = 40 * HZ, PATIENCE = 15 * HZ,
};

enum mood { UP, LATE, TWICE, REFUSES, OFF, MOODS };
enum kind { SYN, SYN_ACK, RST, DATA, KINDS };

struct server {
	struct lvs_server *s;
	enum mood mood;
	bool steady;			/* always UP */
	u32 off_since;
	u32 asked;			/* for its link address; 0: not now */
	u32 heard, streak;
};

/* One attempt of a client to connect, and the record of it. */
struct client {
	bool open, refused, connected;
	bool sticky, pinned;		/* it has a template in use; its SYN has data */
	u32 seq, begun, next, gap, distance;
	u32 n_got, got[64];		/* servers that got the SYN, in order */
	u32 data_for;			/* servers that got data, as bits */
	u32 answers;			/* servers whose answer passed the director or was sent */
	int accepted;			/* the server whose answer the client has taken */
	/* The connection as the director has it. */
	int server;			/* -1: none */
	bool answered, marked, established;
	u32 last, repeats;
};

struct packet {
	u32 due;
	enum kind kind;
	int client, server;		/* server -1: from the client */
	u32 seq;
};

static struct world w;
static struct server server[SERVERS];
static struct client client[CLIENTS];
static struct packet flying[PACKETS];
static struct lvs_syn_store *chances;
static u32 n_servers, now, n_moved, n_refused, n_mixed, n_connected;
static bool nat, roomy;

static void post(u32 delay, enum kind kind, int c, int s, u32 seq)
{
	u32 i;

	for (i = 0; i < PACKETS && flying[i].due; i++)
		;
	CHECK(i < PACKETS);
	flying[i] = (struct packet){ now + 1 + delay, kind, c, s, seq };
}

static int index_of(const struct lvs_server *s)
{
	int i;

	for (i = 0; i < (int)n_servers; i++)
		if (server[i].s == s)
			return i;
	return -1;
}

/* ------------------------------------------------------------- the director -- */

static bool is_silent(int i)
{
	struct server *v = &server[i];
	bool off = v->mood == OFF, was = v->s->flags & LVS_SERVER_SILENT, silent;

	if (now - v->heard < LVS_ANSWER_TIMEOUT)
		return was;
	if (off && !v->asked)
		v->asked = now;
	if (!off)
		v->asked = 0;
	silent = v->asked && (was || now - v->asked >= LVS_PROBE_INTERVAL);
	v->s->flags = silent ? v->s->flags | LVS_SERVER_SILENT : v->s->flags & ~LVS_SERVER_SILENT;
	return silent;
}

static void count(struct client *cl, int by)
{
	struct lvs_server *s = server[cl->server].s;

	s->active.counter += by;
	s->total.counter += by;
	lvs_sched_counts(&w.pool, s, true, true);
}

static void forget(struct client *cl)
{
	if (cl->server >= 0)
		count(cl, -1);
	cl->server = -1;
}

static bool choose(int c, struct lvs_tried tried)
{
	struct client *cl = &client[c];
	struct lvs_pick p = pick_of(&w, (u32)c, 1);
	struct lvs_server *first = lvs_sched_pick(&w.pool, &p), *s = first, *avoided = NULL;

	/* ovf may have no room anywhere. */
	if (!s && !tried.n)
		return false;
	while (!s || lvs_was_tried(&tried, s) || is_silent(index_of(s))) {
		if (s && !lvs_was_tried(&tried, s)) {
			if (tried.n == LVS_TRIED_MAX)
				break;
			tried.id[tried.n++] = s->id;
			avoided = avoided ?: s;
		}
		s = lvs_sched_fallback(&w.pool, &p, &tried);
		if (!s)
			break;
	}
	cl->server = index_of(s ?: avoided ?: first);
	if (cl->server < 0)
		return false;
	cl->answered = cl->marked = cl->established = false;
	cl->last = now;
	cl->repeats = 0;
	count(cl, 1);
	return true;
}

static void fail(int i)
{
	server[i].streak++;
}

/* The bytes of an opening packet, so that a copy can be told from others. */
static void keep(int c, u32 seq)
{
	struct lvs_syn o = { .hash = (u32)c + 1, .seen = now, .seq = seq, .len = 60, .l4 = 20, .ifindex = c };
	u8 packet[60];

	memset(packet, (int)(seq ^ (u32)c), sizeof(packet));
	lvs_syn_store_save(chances, &o, packet);
}

/* The record: what a move needs. */
static void check_move(int c, bool refused)
{
	const struct client *cl = &client[c];
	const struct server *v = &server[cl->server];

	CHECK(!cl->answered && !cl->established && !(cl->data_for & 1U << cl->server));
	CHECK(!cl->pinned && (!cl->sticky || refused));
	if (nat) {
		CHECK(!(cl->answers & 1U << cl->server));
		CHECK(refused || now - cl->last >= HZ / 5);
		return;
	}
	CHECK(!refused && now - cl->last >= HZ / 5);
	/* It is not there at all; or no client has gone on with it since this one's last SYN, and
	 * this is not the first that nobody answers. */
	CHECK(v->s->flags & LVS_SERVER_SILENT ||
	      (v->heard <= cl->last && (cl->repeats || v->streak >= 3)));
}

/* The SYN goes to the connection's server, who is perhaps another one now. */
static void on_syn(int c, u32 seq)
{
	struct client *cl = &client[c];
	struct lvs_tried tried = { 0 };
	bool had = cl->server >= 0, moved = false;
	struct lvs_retry_facts s;
	u32 i;

	if (seq != cl->seq)
		return;
	if (had) {
		s = (struct lvs_retry_facts){ .proto = IPPROTO_TCP, .opening = !cl->established,
			.answered = cl->answered, .both_ways = nat, .refused = cl->marked,
			.silent = is_silent(cl->server), .waited = now - cl->last,
			.quiet = now - server[cl->server].heard, .repeats = cl->repeats,
			.streak = server[cl->server].streak, .sticky = cl->sticky, .pinned = cl->pinned };
		s.missed = s.silent ? (now - server[cl->server].asked) / LVS_PROBE_INTERVAL : 0;
		enum lvs_retry_action chance = lvs_retry_decide(&s);

		if (chance != LVS_ACTION_STAY && !s.refused && !s.repeats)
			fail(cl->server);
		if (chance == LVS_ACTION_MOVE &&
		    lvs_syn_store_add_tried(chances, (u32)c + 1, seq, now, server[cl->server].s->id, &tried) &&
		    lvs_sched_has_fallback(&w.pool, &tried, s.refused)) {
			check_move(c, s.refused);
			lvs_syn_store_set_tried(chances, (u32)c + 1, seq, now, &tried);
			forget(cl);
			moved = true;
			n_moved++;
		}
	}
	if (cl->server < 0) {
		if (!choose(c, moved ? tried : (struct lvs_tried){ 0 })) {
			CHECK(!moved);
			cl->refused = true;
			return;
		}
		if (!cl->pinned)
			keep(c, seq);
	} else if (now - cl->last >= HZ / 8) {
		cl->repeats++;
		cl->last = now;
	}
	if (roomy && moved)
		for (i = 0; i < cl->n_got; i++)
			CHECK(cl->got[i] != (u32)cl->server || !lvs_sched_has_fallback(&w.pool, &tried, true));
	CHECK(cl->n_got < ARRAY_SIZE(cl->got));
	cl->got[cl->n_got++] = (u32)cl->server;
	post(rnd(3), SYN, c, cl->server, seq);
}

static void hears(int i)
{
	server[i].heard = now;
	server[i].streak = 0;
	server[i].s->flags &= ~LVS_SERVER_SILENT;
}

/* The server's refusal, on its way to the client: does it get there? */
static void on_refusal(int c, int from, u32 seq)
{
	struct client *cl = &client[c];
	struct lvs_tried tried;
	struct lvs_opening o;
	u32 i;

	/* Another connection, or another server: nobody listens at the client. */
	if (seq != cl->seq || cl->server != from || cl->answered)
		return;
	fail(from);
	if (lvs_syn_store_get(chances, (u32)c + 1, now, &o) && o.syn.seq == seq && o.syn.len &&
	    lvs_syn_store_add_tried(chances, (u32)c + 1, seq, now, server[from].s->id, &tried) &&
	    lvs_sched_has_fallback(&w.pool, &tried, true)) {
		for (i = 0; i < o.syn.len; i++)
			CHECK(o.packet[i] == (u8)(seq ^ (u32)c));
		CHECK(o.syn.len == 60 && o.syn.ifindex == c);
		cl->marked = true;
		on_syn(c, seq);
		CHECK(cl->server != from);
		return;
	}
	if (roomy && !cl->pinned)
		for (i = 0; i < n_servers; i++)
			CHECK(!server[i].steady || cl->n_got >= LVS_TRIED_MAX);
	cl->refused = true;
	n_refused++;
}

/* ------------------------------------------------------- servers and clients -- */

static void at_server(const struct packet *p)
{
	struct server *v = &server[p->server];
	u32 far = nat ? rnd(3) : client[p->client].distance;

	if (v->mood == OFF)
		return;
	if (p->kind == DATA) {
		client[p->client].data_for |= 1U << p->server;
		return;
	}
	if (v->mood == REFUSES) {
		post(far, RST, p->client, p->server, p->seq);
		return;
	}
	if (v->mood == LATE)
		far += rnd(4 * HZ);
	if (!nat)
		client[p->client].answers |= 1U << p->server;
	post(far, SYN_ACK, p->client, p->server, p->seq);
	if (v->mood == TWICE)
		post(far + rnd(2 * HZ), SYN_ACK, p->client, p->server, p->seq);
}

static void on_answer(const struct packet *p)
{
	struct client *cl = &client[p->client];

	if (nat && (p->seq != cl->seq || cl->server != p->server))
		return;
	if (nat) {
		cl->answers |= 1U << p->server;
		cl->answered = true;
		hears(p->server);
	}
	/* One in ten is lost on the last part of its way, but for those of the second kind. */
	if (p->seq != cl->seq || !cl->open || cl->connected || (!rnd(10) && cl->gap < 4 * HZ))
		return;
	cl->connected = true;
	cl->accepted = p->server;
	post(cl->distance, DATA, p->client, -1, p->seq);
}

static void on_data(const struct packet *p)
{
	struct client *cl = &client[p->client];

	if (p->seq != cl->seq)
		return;
	cl->established = true;
	if (!nat)
		hears(cl->server);
	/* Its answer was taken, so it is the one to get data. */
	if (cl->server != cl->accepted) {
		CHECK(!nat);
		/* Both have answered the client, which ends its connection.  The first one had failed
		 * others, too. */
		CHECK(!server[cl->accepted].steady);
		n_mixed++;
		return;
	}
	n_connected++;
	post(rnd(3), DATA, p->client, cl->server, p->seq);
}

static void deliver(const struct packet *p)
{
	if (p->server >= 0 && (p->kind == SYN || p->kind == DATA))
		at_server(p);
	else if (p->kind == SYN)
		on_syn(p->client, p->seq);
	else if (p->kind == SYN_ACK)
		on_answer(p);
	else if (p->kind == DATA)
		on_data(p);
	else if (nat)
		on_refusal(p->client, p->server, p->seq);
	else if (p->seq == client[p->client].seq)
		client[p->client].refused = true;
}

static void end_attempt(struct client *cl)
{
	CHECK((cl->data_for & (cl->data_for - 1)) == 0);
	if (nat && roomy && server[0].steady && !cl->sticky && !cl->pinned)
		CHECK(cl->connected || cl->n_got >= LVS_TRIED_MAX || !cl->n_got);
	forget(cl);
	cl->open = false;
	cl->next = now + rnd(HZ);
	cl->seq++;
}

static void client_acts(int c)
{
	struct client *cl = &client[c];
	u32 seq = cl->seq;

	if (cl->open && (cl->refused || now - cl->begun > PATIENCE))
		end_attempt(cl);
	if (now < cl->next)
		return;
	if (!cl->open) {
		memset(cl, 0, sizeof(*cl));
		cl->seq = seq;
		cl->open = true;
		cl->server = cl->accepted = -1;
		cl->begun = now;
		cl->gap = HZ;
		cl->sticky = !rnd(10);
		cl->pinned = !rnd(10);
		/* Some are more than a second away. */
		cl->distance = rnd(8) ? rnd(HZ / 10) : rnd(HZ);
	}
	if (!cl->connected)
		post(cl->distance, SYN, c, -1, cl->seq);
	cl->next = now + cl->gap;
	cl->gap *= 2;
}

static void moods(void)
{
	u32 i;

	for (i = 0; i < n_servers; i++)
		if (!server[i].steady && !rnd(4 * HZ))
			server[i].mood = rnd(MOODS);
}

static void history(unsigned int seed, const struct lvs_sched_ops *ops)
{
	u32 i, c;

	at_seed = seed;
	at_name = ops->name;
	srandom(seed);
	world_init(&w);
	memset(server, 0, sizeof(server));
	memset(client, 0, sizeof(client));
	memset(flying, 0, sizeof(flying));
	nat = rnd(2);
	roomy = rnd(4);
	/* All clients in one set, or each in its own. */
	chances = lvs_syn_store_alloc(roomy ? 64 : 1);
	n_servers = 1 + rnd(SERVERS);
	/* With sh and mh, a server that takes nobody is no reason for another one. */
	w.pool.flags = IP_VS_SVC_F_SCHED1;
	CHECK(!lvs_sched_bind(&w.pool, ops));
	server[0].steady = n_servers <= LVS_TRIED_MAX && rnd(2);
	for (i = 0; i < n_servers; i++) {
		/* ovf must have room there for everybody. */
		server[i].s = world_add(&w, server[i].steady ? CLIENTS : 1 + (int)rnd(5));
		server[i].mood = server[i].steady ? UP : rnd(MOODS);
	}
	for (c = 0; c < CLIENTS; c++) {
		client[c].server = -1;
		client[c].seq = 1 + rnd(1000);
		client[c].next = 100000 + rnd(HZ);
	}
	for (now = 100000; now < 100000 + LENGTH; now++) {
		at_step = now;
		moods();
		for (c = 0; c < CLIENTS; c++)
			client_acts((int)c);
		for (i = 0; i < PACKETS; i++) {
			struct packet p = flying[i];

			if (p.due != now)
				continue;
			flying[i].due = 0;
			deliver(&p);
		}
	}
	for (c = 0; c < CLIENTS; c++)
		forget(&client[c]);
	free(chances);
	world_end(&w);
}

/* ---------------------------------------------------------- parts by themselves -- */

static void test_table(void)
{
	struct lvs_syn o = { .hash = 5, .seen = 7, .seq = 9, .len = LVS_SYN_STORE_PACKET };
	struct lvs_opening got;
	struct lvs_tried tried;
	u8 packet[LVS_SYN_STORE_PACKET] = { 1, 2, 3 };
	u32 i;

	chances = lvs_syn_store_alloc(2);
	BUILD_BUG_ON(sizeof(struct lvs_opening) != 128);
	CHECK(!lvs_syn_store_get(chances, 0, 0, &got) && !lvs_syn_store_get(chances, 5, 7, &got));
	lvs_syn_store_save(chances, &o, packet);
	CHECK(lvs_syn_store_get(chances, 5, 8, &got) && got.syn.seq == 9 && !memcmp(got.packet, packet, sizeof(packet)));
	CHECK(!lvs_syn_store_get(chances, 5, 7 + LVS_SYN_STORE_JIFFIES, &got));
	/* Each server once, four at most. */
	for (i = 0; i < LVS_TRIED_MAX; i++) {
		CHECK(lvs_syn_store_add_tried(chances, 5, 9, 8, 100 + i, &tried) && tried.n == i + 1);
		lvs_syn_store_set_tried(chances, 5, 9, 8, &tried);
		CHECK(!lvs_syn_store_add_tried(chances, 5, 9, 8, 100 + i, &tried));
	}
	CHECK(!lvs_syn_store_add_tried(chances, 5, 9, 8, 200, &tried) && tried.n == LVS_TRIED_MAX);
	/* The same SYN keeps the list, and another one begins a new list. */
	lvs_syn_store_save(chances, &o, packet);
	CHECK(!lvs_syn_store_add_tried(chances, 5, 9, 8, 200, &tried));
	CHECK(lvs_syn_store_add_tried(chances, 5, 10, 8, 200, &tried) && tried.n == 1 && tried.id[0] == 200);
	/* The oldest of a full set gives way. */
	for (i = 0; i < LVS_SYN_STORE_WAYS; i++) {
		o.hash = 7 + 2 * i;
		o.seen = 20 + i;
		lvs_syn_store_save(chances, &o, packet);
	}
	CHECK(!lvs_syn_store_get(chances, 5, 30, &got) && lvs_syn_store_get(chances, 7, 30, &got));
	free(chances);
}

static void test_refusal(void)
{
	u8 segment[20] = { 0 };
	struct lvs_buf buf = { segment, sizeof(segment) };
	const u32 zero = 0, last = U32_MAX;

	segment[13] = LVS_TCP_RST | LVS_TCP_ACK;
	segment[11] = 1;
	CHECK(lvs_refuses_syn(&buf, 0, &zero) && !lvs_refuses_syn(&buf, 0, &last) && !lvs_refuses_syn(&buf, 1, &zero));
	segment[11] = 0;
	CHECK(lvs_refuses_syn(&buf, 0, &last) && lvs_refuses_syn(&buf, 0, NULL));
	segment[13] = LVS_TCP_RST;
	CHECK(!lvs_refuses_syn(&buf, 0, &last) && !lvs_refuses_syn(&buf, 0, NULL));
}

static void test_senders(void)
{
	CHECK(!lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_STRANGER, .dead = true }));
	CHECK(lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_PATH, .in_use = false }));
	CHECK(!lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_PATH, .in_use = true }));
	CHECK(lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_PATH, .in_use = true, .dead = true }));
	CHECK(lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_SERVER, .in_use = true }));
	CHECK(!lvs_refusal_moves(&(struct lvs_refusal){ LVS_FROM_SERVER, .in_use = true, .partial = true }));
	CHECK(lvs_retry_decide(&(struct lvs_retry_facts){ IPPROTO_UDP, .silent = true, .missed = 99 }) == LVS_ACTION_STAY);
	CHECK(lvs_retry_decide(&(struct lvs_retry_facts){ IPPROTO_UDP, .silent = true, .dead = true }) == LVS_ACTION_MOVE);
}

/* Linux repeats a SYN after 1, 2 and 3 s; before 6.5 after 1 and 3 s.  Two losses must move neither without NAT. */
static void test_repeats(void)
{
	struct lvs_retry_facts s = { IPPROTO_TCP, .opening = true, .waited = HZ, .quiet = 60 * HZ, .silent = true, .missed = 1 };

	CHECK(lvs_retry_decide(&s) == LVS_ACTION_WAIT);
	s.repeats = 1;
	CHECK(lvs_retry_decide(&s) == LVS_ACTION_WAIT);
	s.repeats = 2;
	CHECK(lvs_retry_decide(&s) == LVS_ACTION_MOVE);
	s.repeats = 1;
	s.waited = 2 * HZ;
	CHECK(lvs_retry_decide(&s) == LVS_ACTION_MOVE);
}

/* A switch that drops probes, whoever they are for.  Times are jiffies. */
struct policer {
	enum { RANDOM_LOSS, TOKEN_BUCKET, EACH_SECOND, BLACKOUT, POLICERS } kind;
	u32 severity;		/* 0 to 99 */
	u32 credit;		/* TOKEN_BUCKET: hundredths of a packet */
	u32 phase;		/* EACH_SECOND: other packets use up the end of each second */
};

static bool passes(struct policer *p, u32 t)
{
	switch (p->kind) {
	case RANDOM_LOSS:
		return rnd(100) >= p->severity;
	case TOKEN_BUCKET:
		p->credit += 100 - p->severity;
		if (p->credit < 100)
			return false;
		p->credit -= 100;
		return true;
	case EACH_SECOND:
		return (t + p->phase) % HZ < (100 - p->severity) * HZ / 100;
	default:
		return t >= p->severity * HZ / 4;
	}
}

/* Probes a suspect that is away until @away.  Returns when it is proved dead; 0: never. */
static u32 time_of_proof(struct policer p, u32 away)
{
	struct lvs_outage o = { 0 };
	u32 t;

	for (t = 0; t < 60 * HZ; t += LVS_PROBE_INTERVAL) {
		bool arrives = passes(&p, t);

		if (lvs_outage_is_proved(&o))
			return t;
		if (lvs_outage_needs_control(&o))
			lvs_outage_record_control(&o, arrives);
		else if (arrives && t >= away)
			return 0;
		else
			lvs_outage_record_miss(&o);
	}
	return 0;
}

/* Neither dropped probes nor a pause prove a death.  A real one is proved as soon as probes pass. */
static void test_outages(void)
{
	const struct policer none = { .kind = RANDOM_LOSS, .severity = 0 };
	struct lvs_outage alone = { 0 };
	u32 i, t;

	for (i = 0; i < 20000; i++) {
		struct policer p = { .kind = i % POLICERS, .severity = rnd(100), .credit = rnd(100), .phase = rnd(HZ) };

		at_step = i;
		CHECK(!time_of_proof(p, 0));
		CHECK(!time_of_proof(none, rnd(3 * HZ)));
		if (p.kind == BLACKOUT) {
			t = time_of_proof(p, U32_MAX);
			CHECK(t && t <= p.severity * HZ / 4 + 4 * HZ);
		}
	}

	for (i = 0; i < 1000; i++)
		lvs_outage_record_miss(&alone);
	CHECK(!lvs_outage_is_proved(&alone));
}

static void test_health(void)
{
	struct lvs_health_limits l = { .burst = 3, .pause = 100 };

	CHECK(!lvs_health_due(&l, 2, false, 0) && lvs_health_due(&l, 3, false, 0));
	CHECK(!lvs_health_due(&l, 9, true, 99) && lvs_health_due(&l, 9, true, 100));
}

/* Clients of a server that has failed: by weight to all others, and each always to the same. */
static void test_shares(void)
{
	u32 got[4] = { 0 }, i, c;
	struct lvs_server *s[4], *to;
	struct lvs_tried tried;

	at_name = "shares";
	world_init(&w);
	CHECK(!lvs_sched_bind(&w.pool, &lvs_sched_sh));
	for (i = 0; i < 4; i++)
		s[i] = world_add(&w, 1 + (int)i);
	tried = (struct lvs_tried){ .n = 1, .id = { s[0]->id } };
	for (c = 0; c < 9000; c++) {
		struct lvs_pick p = pick_of(&w, c, 1);

		to = lvs_sched_fallback(&w.pool, &p, &tried);
		CHECK(to == lvs_sched_fallback(&w.pool, &p, &tried));
		for (i = 0; i < 4; i++)
			got[i] += to == s[i];
	}
	CHECK(!got[0]);
	for (i = 1; i < 4; i++)
		CHECK(got[i] > 850 * (i + 1) && got[i] < 1150 * (i + 1));
	for (i = 1; i < 4; i++)
		s[i]->flags |= LVS_SERVER_SILENT;
	CHECK(!lvs_sched_has_fallback(&w.pool, &tried, false) && lvs_sched_has_fallback(&w.pool, &tried, true));
	world_end(&w);
}

int main(int argc, char **argv)
{
	unsigned int first = argc > 1 ? (unsigned int)atoi(argv[1]) : 1, n = argc > 1 ? 1 : 420, i;

	test_table();
	test_refusal();
	test_senders();
	test_repeats();
	test_outages();
	test_health();
	test_shares();
	for (i = first; i < first + n; i++)
		history(i, lvs_schedulers[i % ARRAY_SIZE(lvs_schedulers)]);
	if (n > 1)
		CHECK(n_moved > 1000 && n_refused > 100 && n_connected > 5000);
	printf("chance: %u histories, %u connected, %u moved, %u refused, %u answered by two\n", n, n_connected,
	       n_moved, n_refused, n_mixed);
	return 0;
}
