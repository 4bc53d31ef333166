/** The metrics that Grafana's dashboard 10465, "ZooKeeper by Prometheus", queries. Source: its copy in canonical/zookeeper-operator. */
const names = (text: string): string[] => text.trim().split(/\s+/);

export const PUBLISHED = names(`
  ack_latency_sum approximate_data_size avg_latency bytes_received_count commit_count commit_propagation_latency_sum
  connection_drop_count connection_drop_probability connection_rejected connection_request_count
  connection_token_deficit_sum dbinittime_sum diff_count digest_mismatches_count election_time_count election_time_sum
  ephemerals_count follower_sync_time_sum fsynctime fsynctime_count fsynctime_sum global_sessions
  last_client_response_size last_proposal_size leader_uptime learner_commit_received_count learners local_sessions
  looking_count max_client_response_size max_latency max_proposal_size min_client_response_size min_latency
  min_proposal_size node_changed_watch_count_sum node_children_watch_count_sum node_created_watch_count_sum
  node_deleted_watch_count_sum num_alive_connections open_file_descriptor_count outstanding_requests
  outstanding_tls_handshake packets_received packets_sent propagation_latency_sum proposal_ack_creation_latency
  proposal_count proposal_latency_sum quorum_ack_latency_sum quorum_size read_per_namespace_sum readlatency_sum
  revalidate_count sessionless_connections_expired snap_count snapshottime_count snapshottime_sum
  stale_sessions_expired startup_snap_load_time_sum startup_txns_loaded_sum synced_non_voting_followers
  synced_observers tls_handshake_exceeded
  unrecoverable_error_count updatelatency_sum uptime watch_count write_per_namespace_sum znode_count`);

/** Metrics with nothing to measure here, by what they describe. */
export const OMITTED = {
  'features that this server lacks': names(`
    ensemble_auth_fail ensemble_auth_skip ensemble_auth_success om_commit_process_time_ms_sum
    om_proposal_process_time_ms_sum quit_leading_due_to_disloyal_voter response_packet_cache_hits
    response_packet_cache_misses response_packet_get_children_cache_hits response_packet_get_children_cache_misses`),
  "Apache's threads and the queues between them": names(`
    add_dead_watcher_stall_time close_session_prep_time_sum commit_commit_proc_req_queued_sum commit_process_time_sum
    concurrent_request_processing_in_commit_processor_sum dead_watchers_cleaner_latency_sum dead_watchers_cleared
    dead_watchers_queued learner_handler_qp_size_sum local_write_committed_time_ms_sum outstanding_changes_queued
    outstanding_changes_removed pending_session_queue_size_sum prep_process_time_sum prep_processor_queue_size_sum
    prep_processor_queue_time_ms_sum prep_processor_request_queued read_commit_proc_issued_sum
    read_commit_proc_req_queued_sum read_commitproc_time_ms_sum read_final_proc_time_ms_sum
    reads_after_write_in_session_queue_sum reads_issued_from_session_queue_sum request_commit_queued
    requests_in_session_queue_sum server_write_committed_time_ms_sum session_queues_drained_sum sync_process_time_sum
    sync_processor_batch_size_sum sync_processor_queue_flush_time_ms_sum sync_processor_queue_size_sum
    sync_processor_request_queued time_waiting_empty_pool_in_commit_processor_read_ms_sum
    write_batch_time_in_commit_processor_sum write_commit_proc_issued_sum write_commit_proc_req_queued_sum
    write_commitproc_time_ms_sum write_final_proc_time_ms_sum`),
  'the Java virtual machine': names(`
    jvm_classes_loaded jvm_gc_collection_seconds_sum jvm_memory_pool_bytes_used jvm_pause_time_ms_sum
    jvm_threads_current jvm_threads_deadlocked jvm_threads_state`),
};
