export {
  /** @deprecated Not meant for programs. @hidden */
  leaderOf,
  type Participant,
  /** @deprecated Not meant for programs. @hidden */
  Participants,
  /** @deprecated Not meant for programs. @hidden */
  participantsOf,
} from '../../election/participant.ts';
