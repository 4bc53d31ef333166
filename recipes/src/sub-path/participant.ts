export {
  /** @deprecated Not meant for programs. */
  leaderOf,
  type Participant,
  /** @deprecated Not meant for programs. */
  Participants,
  /** @deprecated Not meant for programs. */
  participantsOf,
} from '../election/participant.ts';
