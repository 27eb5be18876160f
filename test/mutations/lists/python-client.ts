import type { Mutation } from '../mutation.ts';

const source = 'clients/python/src/chora_manifest_client';

export const pythonClientMutations: readonly Mutation[] = [
  {
    problem: 34,
    title: 'Each attempt of a call has a request id of its own',
    file: `${source}/registry_calls.py`,
    search: '                response = known.member.send(request, headers, ',
    replacement: '                response = known.member.send(request, self._headers(), ',
    caughtBy: [
      {
        test: 'clients/python/tests/test_registry_calls.py',
        named: 'test_a_member_that_cannot_serve_the_call_is_asked_again_with_the_same_request_id',
      },
    ],
  },
  {
    problem: 35,
    title: 'A heartbeat whose response arrives after the stop registers the instance again',
    file: `${source}/kept_registration.py`,
    search:
      '            if self._is_over():\n                return Beat(is_last=True)\n            return self._register_again(',
    replacement: '            return self._register_again(',
    caughtBy: [{ test: 'clients/python/tests/test_kept_registration.py' }],
  },
  {
    problem: 35,
    title: 'A heartbeat takes the instance back from the process that registered it last',
    file: `${source}/leases.py`,
    search: 'sent.body if sent else last.body, timeout_seconds, last.lease_id)',
    replacement: 'sent.body if sent else last.body, timeout_seconds)',
    caughtBy: [
      {
        test: 'clients/python/tests/test_heartbeats.py',
        named: 'test_leaves_the_instance_to_the_process_that_registered_it_last',
      },
    ],
  },
  {
    problem: null,
    title: 'A call by name waits for a registry that is down, and exceeds the time limit of its own caller',
    file: `${source}/cached_registry.py`,
    search: 'if view is None or not view.is_watching or view.is_up_to_date(question.name):',
    replacement: 'if view is None or not view.is_watching or not view.is_live:',
    caughtBy: [
      {
        test: 'clients/python/tests/test_long_outage.py',
        named: 'test_no_call_waits_for_a_registry_that_does_not_respond',
      },
    ],
  },
  {
    problem: 36,
    title: 'An empty response of a registry that lost its data replaces the last known instances of a service',
    file: `${source}/service_view.py`,
    search: 'is_new_cluster = abs(revision - self._revision_of(each)) > _MAX_CHANGES',
    replacement: 'is_new_cluster = False',
    caughtBy: [
      {
        test: 'clients/python/tests/test_cached_registry.py',
        named: 'test_without_a_watch_a_service_stays_until_it_registers_again_after_the_registry_lost_its_data',
      },
    ],
  },
  {
    problem: 36,
    title: 'The empty state of a registry that lost its data replaces the last known instances',
    file: `${source}/service_view.py`,
    search: 'kept if is_lost else None',
    replacement: 'None',
    caughtBy: [
      {
        test: 'clients/python/tests/test_cached_registry.py',
        named: 'test_a_service_stays_until_it_registers_again_after_the_registry_lost_its_data',
      },
    ],
  },
  {
    problem: 36,
    title: 'A cache keeps services that the same cluster no longer lists',
    file: `${source}/service_view.py`,
    search: 'is_lost = is_new_cluster and ',
    replacement: 'is_lost = ',
    caughtBy: [
      {
        test: 'clients/python/tests/test_cached_registry.py',
        named: 'test_a_service_that_ended_is_gone_at_once_although_the_registry_no_longer_has_the_change',
      },
    ],
  },
  {
    problem: 36,
    title: 'A cache trusts a member that is silent',
    file: `${source}/service_view.py`,
    search: 'return watch is not None and watch.is_connected and self._monotonic() - self._event_at < LIVE_SECONDS',
    replacement: 'return watch is not None and watch.is_connected',
    caughtBy: [
      {
        test: 'clients/python/tests/test_cached_registry.py',
        named: 'test_a_silent_member_is_trusted_for_20_seconds_or_the_lifetime',
      },
    ],
  },
  {
    problem: 37,
    title: 'A watch that grows skips changes of the new services',
    file: `${source}/service_view.py`,
    search: 'begin = self._position if self._has_all else min(map(self._revision_of, names), default=-1)',
    replacement: 'begin = self._position',
    caughtBy: [
      {
        test: 'clients/python/tests/test_cached_registry.py',
        named: 'test_a_change_between_the_first_request_and_the_watch_is_not_lost',
      },
    ],
  },
  {
    problem: 37,
    title: 'A Python watch delivers an event twice',
    file: `${source}/watch_events.py`,
    search: '            if delivered is not None and revision <= delivered:\n                return []\n',
    replacement: '',
    caughtBy: [
      {
        test: 'clients/python/tests/test_watch.py',
        named: 'test_goes_on_after_the_last_event_however_a_stream_ends',
      },
    ],
  },
  {
    problem: 37,
    title: 'A Python watch delivers an incomplete state',
    file: `${source}/watch_events.py`,
    search: '            self._state.append(WatchEvent("current", _record(data)))\n            return []',
    replacement: '            return [WatchEvent("current", _record(data))]',
    caughtBy: [
      {
        test: 'clients/python/tests/test_watch.py',
        named: 'test_a_state_is_told_whole_and_begins_anew_where_it_was_cut_short',
      },
    ],
  },
  {
    problem: null,
    title: 'The Python client does not notice a fork that ran no hooks',
    file: `${source}/fork_safety.py`,
    search: '        _reset(pid)\n',
    replacement: '        pass\n',
    caughtBy: [{ test: 'clients/python/tests/test_fork_without_hooks.py', named: 'test_the_cache_of_the_child' }],
  },
];
